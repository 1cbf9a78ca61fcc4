"""Runs a gateway of any release, and plays one with version 1 of node/wire/link_frame.h."""
import contextlib
import io
import itertools
import struct

from nodes import WAIT_S, Client, running, until

PORT, HTTP_PORT = 16380, 18380
SLOTS = 16384
OPEN, REQUEST, READ, CLOSE, SESSION, PIECE_READ = 2, 3, 7, 9, 10, 14  # frames to the node
REPLY, CLOSED, STORED, CHANGED, PIECE = 2, 5, 6, 7, 8  # frames from the node
RESUMES = 4
UNDECLARED = 1  # a flag of STORED
SESSION_OPEN, SESSION_RENEW = 1, 2
DOWN = struct.Struct('<BBIQQ')


@contextlib.contextmanager
def gateway(programs, node, closes_session=False):
    """Yield a client of a gateway on the host of `node`, which is a client of a node."""
    host, port = node.socket.getpeername()
    with running(programs / 'concordkv-gateway', '--endpoints', f'{host}:{port}',
                 '--listen', f'{host}:{PORT}', '--http-listen', f'{host}:{HTTP_PORT}',
                 '--wait-ms', f'{WAIT_S}s', '--log-level', 'error') as process:
        with until(lambda: Client(host, PORT)) as client:
            yield client
        if closes_session:
            process.terminate()
            assert process.wait(WAIT_S) == 0


class Link:
    """A session that uses each slot once, so that all its replies stay in the state.

    A real gateway overwrites a reply with the next one."""

    def __init__(self, node, session):
        """`node` is a new client of a node."""
        self.node, self.session = node, session
        self.guests = itertools.count(1)
        self.requests = []  # by slot
        self.marked = []  # the slots that were read with the flag UNDECLARED
        with node.another() as other:
            until(lambda: int(other.info()['feature_level']) >= 4)

    def put(self, kind, client, *words, flags=0, number=0, slot=0, small=0):
        self.node.send([struct.pack('<4BQQHI', 0, 1, kind, flags, client, number, slot, small),
                        *words])

    def frames_until(self, last):
        """Yield the kind, client and bytes of each frame."""
        kind, pieces = None, b''
        while kind != last:
            kind, flags, size, client, _ = DOWN.unpack(self.node.input.read(DOWN.size))
            assert kind != CLOSED, f'closed after {self.requests[-1:]}'
            if kind == STORED and flags & UNDECLARED:
                self.marked.append(client)
            pieces += self.node.input.read(size)
            if kind == PIECE:
                self.put(PIECE_READ, client, number=size)
            else:
                yield kind, client, pieces
                pieces = b''

    def change(self, kind, epoch, slots):
        self.put(SESSION, self.session, slots, flags=RESUMES, number=1, slot=kind, small=epoch)
        frames = list(self.frames_until(CHANGED))
        assert frames[-1][2] == b'+OK\r\n', frames[-1]
        return {slot: data for kind, slot, data in frames if kind == STORED}

    def open(self):
        """Return the first client."""
        self.change(SESSION_OPEN, 1, b'')
        return Guest(self)

    def resume(self, epoch):
        """Return the reply in each slot, as a gateway reads it after a failover."""
        return self.change(SESSION_RENEW, epoch, b'\xff' * (SLOTS // 8))


class Guest(Client):
    """A client on a link. Only one client of a link has requests in progress."""

    def __init__(self, link):
        self.carrier, self.id = link, next(link.guests)
        self.queued = []  # the open transaction
        self.n_posted = 0
        link.put(OPEN, self.id, '127.0.0.1:1')

    def __exit__(self, *_):
        self.carrier.put(CLOSE, self.id)

    def another(self):
        return Guest(self.carrier)

    def post(self, words):
        link, stamp = self.carrier, {}
        texts = [repr(word)[2:-1] if isinstance(word, bytes) else str(word) for word in words]
        name = texts[0].upper()
        ends = name in ('EXEC', 'DISCARD', 'RESET') or not (self.queued or name == 'MULTI')
        self.queued.append(' '.join(texts)[:100])
        if ends:
            assert len(link.requests) < SLOTS
            stamp = {'slot': len(link.requests), 'number': len(link.requests) + 1}
            link.requests.append('; '.join(self.queued)[:200])
            self.queued = []
        link.put(REQUEST, self.id, *words, **stamp)
        self.n_posted += 1

    def wait(self):
        """Wait for the replies to the posted requests; receive() returns the last."""
        for _ in range(self.n_posted):
            *_, (_, _, reply) = self.carrier.frames_until(REPLY)
            self.carrier.put(READ, self.id, number=len(reply))
            self.input = io.BytesIO(reply)
        self.n_posted = 0

    def send(self, words):
        self.post(words)
        self.wait()
