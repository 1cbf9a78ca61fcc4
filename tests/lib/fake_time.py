"""A time of day that a test moves forward for its running programs (releases/clock.c)."""
import os
import struct
import subprocess
import time
from pathlib import Path

HOUR_S, DAY_S = 3600, 24 * 3600


class FakeTime:
    """Begins at `start_s`, and runs at the usual speed. Programs need the variables `env`."""

    def __init__(self, folder, start_s):
        library, self.path = Path(folder, 'clock.so'), Path(folder, 'clock')
        subprocess.run([*os.environ.get('CC', 'cc').split(), '-shared', '-fPIC', '-o', library,
                        Path(__file__).parents[1] / 'releases/clock.c'], check=True)
        self.env = {
            'LD_PRELOAD': str(library), 'CLOCK_SHIFT_FILE': str(self.path), 'TZ': 'UTC',
            'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
        self.path.touch()
        self.shift_s = 0
        self.advance(int(start_s - time.time()))

    def now(self):
        return time.time() + self.shift_s

    def advance(self, seconds):
        self.shift_s += seconds
        with open(self.path, 'r+b') as file:
            file.write(struct.pack('q', self.shift_s))
