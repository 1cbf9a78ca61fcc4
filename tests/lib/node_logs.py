"""After a failure, prints the last lines of the server logs, and keeps copies of the logs.

testbed.py registers each log. A failure is one of unittest, or an uncaught exception."""
import collections
import sys
import tempfile
import unittest
from pathlib import Path

N_LOGS_MAX, N_LINES, BYTES_MAX = 12, 20, 1 << 20
sources = {}  # by name, the newest last: a function that returns the log
saved = collections.OrderedDict()  # by name: the log of a node that this test case has ended


def read(path):
    """Return the end of a file; nothing if it is deleted."""
    try:
        with open(path, 'rb') as file:
            file.seek(max(0, Path(path).stat().st_size - BYTES_MAX))
            return file.read(BYTES_MAX).decode(errors='replace')
    except OSError:
        return ''


def register(name, source=None):
    """Without a source, the name is the path of the log."""
    sources.pop(name, None)
    sources[name] = source or (lambda: read(name))


def save(name):
    """Read a log now, because an exception can delete it before the failure is reported."""
    if name in sources and (text := sources[name]()):
        saved[name] = text
        if len(saved) > N_LOGS_MAX:
            saved.popitem(last=False)


def show():
    logs = [(name, text) for name, source in [*sources.items()]
            if (text := source() or saved.get(name))][-N_LOGS_MAX:]
    if not logs:
        return
    folder = Path(tempfile.mkdtemp(prefix='concordkv-logs-'))
    for i, (name, text) in enumerate(logs, 1):
        print(f'\n---- end of {name}', *text.splitlines()[-N_LINES:], sep='\n', file=sys.stderr)
        (folder / f'{i}-{Path(name).name}').write_text(text)
    print(f'the logs remain in {folder}', file=sys.stderr)


class Result(unittest.TextTestResult):
    """unittest reports a failure before the cleanups of its case."""

    def startTest(self, test):
        saved.clear()
        super().startTest(test)

    def addError(self, test, err):
        super().addError(test, err)
        show()

    def addFailure(self, test, err):
        super().addFailure(test, err)
        show()

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err:
            show()


def report_exception(kind, *details):
    if issubclass(kind, Exception):
        show()
    sys.__excepthook__(kind, *details)


unittest.TextTestRunner.resultclass = Result
sys.excepthook = report_exception
