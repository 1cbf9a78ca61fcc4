"""A pseudo-terminal for programs that write less than its buffer of 4 KiB, and then exit."""
import contextlib
import os
import pty
import select

from testbed import WAIT_S, expect

END = b'\0end\0'


class Terminal(contextlib.AbstractContextManager):
    """Give it to a process as stdin, stdout or stderr. `typed` is the user's input."""

    def __init__(self, typed=b''):
        self.ours, self.theirs = pty.openpty()
        os.write(self.ours, typed)

    def __exit__(self, *_):
        os.close(self.ours)
        os.close(self.theirs)

    def fileno(self):
        return self.theirs

    def shown(self):
        """Return all bytes that were written since the last call."""
        # The kernel delivers them in parts, even after the writer has exited.
        os.write(self.theirs, END)
        data = b''
        while END not in data:
            expect(select.select([self.ours], [], [], WAIT_S)[0], f'the output stops at {data}')
            data += os.read(self.ours, 4096)
        return data.replace(END, b'')
