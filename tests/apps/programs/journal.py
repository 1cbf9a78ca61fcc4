"""What the Python programs share: the addresses, the journal and the state (../README.md)."""
import itertools
import os
import time

URL = os.environ.get('APP_URL')  # of a gateway; None: the program connects to NODES
NODES = [] if URL else [
    (host, int(port))
    for host, port in (node.split(':') for node in os.environ['APP_NODES'].split(','))]
PAUSE_S = 0.05
BACKLOG_PAUSE_S = 1
LIMIT = 10  # as in ../checks.py

_DIR = os.environ['APP_DIR']
_JOURNAL = os.open(f'{_DIR}/journal', os.O_WRONLY | os.O_APPEND)


def note(event, key, value=''):
    text = ' '.join(str(value).split())
    os.write(_JOURNAL, f'{event} {os.getpid()} {key} {text}\n'.encode())


def state():
    return os.readlink(f'{_DIR}/state')


def hold(name):
    """If `name` is a state that asks for it, wait until the state changes."""
    if name.startswith('hold'):
        note('hold', name)
        while state() == name:
            time.sleep(PAUSE_S)


def attempt(key, operation):
    """Record the operation and its result: True, False, a number, or None after an error."""
    note('try', key)
    try:
        result = operation()
    except Exception as error:
        note('error', key, f'{type(error).__name__}: {error}')
        return None
    note('no' if result is False else 'ok', key, '' if isinstance(result, bool) else result)
    return result


def repeat(step):
    """Call step(0), step(1) and so on. Each client is a process, because threads that
    share a Sentinel of redis-py can corrupt its list of addresses."""
    for i in itertools.count():
        step(i)
        time.sleep(PAUSE_S)


def produce(enqueue):
    def step(job):
        if os.path.exists(f'{_DIR}/backlog'):
            time.sleep(BACKLOG_PAUSE_S)
        attempt(job, lambda: bool(enqueue(job)))

    first = int(os.environ.get('APP_FIRST_JOB', 0))
    repeat(lambda i: step(first + i))


def perform(job):
    hold(state())
    note('ran', job)
