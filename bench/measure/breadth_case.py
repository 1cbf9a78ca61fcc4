"""How the rows of `run.py breadth` are written. A family is a function that fills the servers
and adds cases; it is called once for each size."""
import dataclasses
import random
import string
from typing import Any, Callable, Literal, Optional, Sequence, Union

from breadth_sides import Side
from common import Words, testbed

# A text has commands that `;` separates, and `@` in it is the prefix of all keys.
# A list of words is sent as it is.
Commands = Union[str, Sequence[Union[str, Words]]]
Maker = Union[str, Callable[[int], Commands]]  # gives the commands of an operation by its number
Turn = Callable[[Side, int], Any]
Step = Callable[[Side], object]
N_PIPELINES, ELEMENTS_PER_COMMAND, COMMANDS_PER_FILL = 16, 500, 200


@dataclasses.dataclass
class Case:
    """It gives a direct row, and one through the gateway."""
    name: str
    turn: Turn  # does n_ops operations, and returns what is compared
    n_ops: int = 1
    # How replies are compared: `sorted` in any order, `count` by their number of lines.
    same: Optional[Literal['exact', 'sorted', 'count']] = 'exact'
    setup: Optional[Step] = None  # runs once, and is not counted
    prepare: Optional[Step] = None  # the same before each round, which then has one turn
    has_gateway: bool = True
    n_rounds: int = 5
    warms_up: bool = True
    sample: Callable[[], bytes] = bytes  # requests like those of a turn, for the test of coverage


def nothing(side: Side) -> None:
    """As `prepare`, it only limits a round to one turn."""


def many(head: str, n: int, element: Callable[[int], str], start: int = 0) -> list[str]:
    """The commands that add n elements."""
    end = start + n
    return [' '.join((head, *map(element, range(i, min(i + ELEMENTS_PER_COMMAND, end)))))
            for i in range(start, end, ELEMENTS_PER_COMMAND)]


def joined(n: int, word: Callable[[int], object]) -> str:
    return ' '.join(str(word(i)) for i in range(n))


class Family:
    """The seed changes keys, values and sizes, so that no code is tuned to one of them."""

    def __init__(self, name: str, times: int, seed: int) -> None:
        self.name, self.times, self.seed = name, times, seed
        self.random = r = random.Random(f'{seed} {name}')
        self.prefix = ''.join(r.choices(string.ascii_lowercase, k=r.randint(3, 9))) + ':'
        self.stretch, self.width = r.uniform(0.85, 1.15), r.randint(6, 12)
        self.cases: list[Case] = []
        self.fills: list[bytes] = []
        self.has_tls, self.password = False, ''

    def size(self, usual: int) -> int:
        return round(usual * self.stretch * self.times)

    def text(self, length: float = 100) -> str:
        n = round(length * self.stretch)
        return self.random.randbytes(n // 2 + 1).hex()[:n]

    def member(self, i: int) -> str:
        return f'm{i:0{self.width}}'

    def pick(self, n: int, count: int = 1) -> str:
        """Random ones of the first n members."""
        return joined(count, lambda _: self.member(self.random.randrange(n)))

    def expand(self, text: str) -> str:
        return text.replace('@', self.prefix)

    def encode(self, commands: Commands) -> bytes:
        lists: list[Words] = []
        for command in [commands] if isinstance(commands, str) else commands:
            if isinstance(command, str):
                lists += (part.split() for part in self.expand(command).split(';'))
            else:
                lists.append(command)
        return b''.join(testbed.encode(*words) for words in lists)

    def sender(self, commands: Optional[Commands]) -> Optional[Step]:
        if not commands:
            return None
        requests = self.encode(commands)
        return lambda side: side.main.pipeline(requests)

    def fill(self, commands: Sequence[Union[str, Words]]) -> None:
        self.fills += (self.encode(commands[i:i + COMMANDS_PER_FILL])
                       for i in range(0, len(commands), COMMANDS_PER_FILL))

    def custom(self, name: str, turn: Turn, n_ops: int = 1, sends: Commands = (),
               **fields: Any) -> None:
        """`sends` names commands that the turn measures; the fields are those of Case."""
        fields.setdefault('sample', lambda: self.encode(sends))
        self.cases.append(Case(f'{self.name}/{name}', turn, n_ops, **fields))

    def add(self, name: str, make: Maker, depth: int = 0, *, first: Optional[Commands] = None,
            prepare: Optional[Commands] = None, is_fresh: bool = False,
            instead: Optional[Maker] = None, **fields: Any) -> None:
        """Add a case whose turn is a pipeline of `depth` operations: by default 2 of a text,
        and 50 of a function.

        A few pipelines repeat. Redis logs no write without effect, so writes that would have
        none the second time need `is_fresh`. For a command that Redis 7.0 lacks, `instead`
        is what a program would send to it; then only errors are noticed."""
        depth = depth or (2 if isinstance(make, str) else 50)
        pipelines: dict[tuple[Maker, int], bytes] = {}

        def operation(maker: Maker, i: int) -> bytes:
            return self.encode(maker if isinstance(maker, str) else maker(i))

        def turn(side: Side, number: int) -> bytes:
            maker = instead if instead and side.is_redis else make
            number = number + side.run_id * 10**5 if is_fresh else number % N_PIPELINES
            if (maker, number) not in pipelines:
                pipelines[maker, number] = b''.join(operation(maker, number * depth + i)
                                                    for i in range(depth))
            return side.main.pipeline(pipelines[maker, number])

        if instead:
            fields['same'] = None
        fields.setdefault('setup', self.sender(first))
        self.custom(name, turn, depth, prepare=self.sender(prepare),
                    sample=lambda: operation(make, 0), **fields)

    def scan(self, name: str, command: str, options: str) -> None:
        """Add a case that follows a cursor to its end."""
        head, tail = self.expand(command).split(), self.expand(options).split()

        def turn(side: Side, _: int) -> list[bytes]:
            cursor, found = b'0', set()
            for _ in range(10**6):
                cursor, page = side.main.call(*head, cursor, *tail)
                found.update(page)
                if cursor == b'0':
                    return sorted(found)
            raise testbed.Failure('the scan does not end')
        self.custom(name, turn, sends=command, n_rounds=3)

    def whole(self, key: str, build: Sequence[str] = ()) -> None:
        """Add the cases that treat a collection as a whole."""
        if build:
            again = [command.replace(key, '@new', 1) for command in build]
            self.add('build-and-del', lambda i: [*again, 'DEL @new'], 1)
        self.add('copy', f'COPY {key} @copy REPLACE', 1)
        self.add('dump', f'DUMP {key}', 1, same=None)
        dumps: list[bytes] = []  # both sides restore the first, which is that of Redis
        self.custom('restore', lambda side, _: side.main.call(
            'RESTORE', self.expand('@copy'), 0, dumps[0], 'REPLACE'), sends='RESTORE',
            setup=lambda side: dumps.append(side.main.call('DUMP', self.expand(key))))
        self.add('move', f'MOVE {key} 1; SELECT 1; MOVE {key} 0; SELECT 0', 1)
