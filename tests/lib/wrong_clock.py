"""A node whose wall clock a test can shift, through wrong_clock.c. Needs cc."""
import os
import subprocess
from pathlib import Path

from testbed import Gateway, Node


class ClockNode(Node):
    def start(self, *options, **popen):
        library = self.dir.with_name('wrong_clock.so')
        if not library.exists():
            subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library,
                            Path(__file__).with_suffix('.c')], check=True)
        asan = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        return super().start(*options, **popen, env={
            **os.environ, 'LD_PRELOAD': library, 'ASAN_OPTIONS': asan,
            'WRONG_CLOCK': self.dir.with_suffix('.clock')})

    def shift(self, seconds, asleep=False, stopped=False):
        """Set the clock this far ahead of the true time.

        asleep: as a suspend does. stopped: the monotonic clock too.
        """
        link = self.dir.with_suffix('.next')
        link.symlink_to(str(seconds) + (' stopped' if stopped else ' asleep' if asleep else ''))
        link.replace(self.dir.with_suffix('.clock'))


class ClockGateway(Gateway, ClockNode):
    pass
