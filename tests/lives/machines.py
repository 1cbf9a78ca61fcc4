"""Machines: the addresses, the data directory and the process of one node each."""
import os
import shutil
import signal
import subprocess
import time

from testbed import Node

WAIT_S = 40  # the limit of every wait
LONG_WAIT_MS = WAIT_S * 2000  # a --bootstrap-wait-ms that never ends, however busy the machine is


class Programs:
    """The two programs of one version."""

    def __init__(self, ctl, server):
        self.ctl, self.server = os.path.abspath(ctl), os.path.abspath(server)
        text = subprocess.run([self.server, '--help'], capture_output=True, text=True,
                              timeout=WAIT_S, check=True).stdout
        self.is_old = '--join' not in text  # release 0.2, which has other procedures
        version = subprocess.run([self.server, '--version'], capture_output=True, text=True,
                                 timeout=WAIT_S, check=True).stdout.split()[1]
        self.can_mix = [int(n) for n in version.split('.')[:2]] >= [1, 3]


class Machine(Node):
    """A node that can change its version. It has no process while it is meant to be stopped."""

    def __init__(self, root, label, number):
        super().__init__(None, root, number, label=label)
        self.options = {}  # its usual options, without the dashes
        self.is_old = False  # its program lacks --join
        self.wrapper = []  # a command that executes the node
        self.history = None  # the history that its clients expect

    def flags(self):
        options = {'listen-http': self.http, 'snapshot-log-bytes': '1m', **self.options}
        if self.is_old:
            options.pop('join', None)
        return [word for name, value in options.items() for word in (f'--{name}', value)]

    def founds_alone(self):
        """Return whether its options would begin a cluster of one on an empty disk."""
        items = self.options.get('initial-cluster', f'{self.number}=').split(',')
        return 'join' not in self.options and [item.partition('=')[0] for item in items] == [
            str(self.number)]

    def command(self):
        return [*self.wrapper, *super().command()]

    def stop(self, how=signal.SIGKILL):
        if self.process is not None:
            super().stop(how, (0, -how), WAIT_S)
            self.process = None

    def info(self):
        """Return the fields of INFO; none if the node does not answer."""
        try:
            return super().info('default')
        except OSError:
            return {}

    def role(self):
        return self.info().get('raft_role')

    def is_ready(self):
        return self.page('/readyz')[0] == 200

    def wipe(self):
        shutil.rmtree(self.dir)

    def copy_disk_to(self, other):
        """Copy the directory as it is at one moment, as a snapshot of the disk does."""
        if self.process is not None:
            self.freeze()
        shutil.copytree(self.dir, other.dir)
        if self.process is not None:
            self.resume()


def flip(path, offset):
    """Change one byte of a file."""
    with open(path, 'r+b') as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 0x55]))


def timestamp():
    """Return the time in the format of the server log."""
    now = time.time()
    return time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(now)) + f'.{int(now % 1 * 1000):03}Z'
