"""The measure of `run.py breadth`: the processor time of a case on two sides, which take turns."""
import os
import re
import time
from typing import NamedTuple, Optional, Sequence

from breadth_case import Case
from breadth_sides import Side, processor_s
from common import testbed
from results import Sample

TURNS_MAX, N_COMPARED = 10000, 4
ROUNDS_OF_A_CASE_MAX = 60  # a slow case gets no third round after the time of this many
ERROR = re.compile(rb'(?:^|\n)(-[A-Z]{3,}[^\r]*)')


class Round(NamedTuple):
    """The processor time of one turn, and the gateway's share of ours."""
    ours_s: float
    redis_s: float
    gateway_share: float


def expect_no_error(side: Side, replies: object) -> None:
    """Binary values can look like errors, so replies with them are not searched."""
    if isinstance(replies, bytes) and b'\0' not in replies:
        if error := ERROR.search(replies[:65536]):
            raise testbed.Failure(f'{side.name} replies {error[1].decode(errors="replace")}')


def expect_same(same: Optional[str], theirs: object, ours: object) -> None:
    if isinstance(theirs, bytes) and isinstance(ours, bytes):
        if same == 'sorted':
            theirs, ours = sorted(theirs.split(b'\r\n')), sorted(ours.split(b'\r\n'))
        elif same == 'count':
            theirs, ours = theirs.count(b'\r\n'), ours.count(b'\r\n')
    if same and theirs != ours:
        texts = repr(ours), repr(theirs)
        at = max(0, len(os.path.commonprefix(texts)) - 20)
        raise testbed.Failure('the reply is ' + ' instead of '.join(t[at:at + 70] for t in texts))


def settle(sides: Sequence[Side]) -> list[float]:
    """Return the processor time of each side, once it has done the work that it has put off."""
    now = [side.used_s() for side in sides]
    for _ in range(100):
        time.sleep(0.002)
        before, now = now, [side.used_s() for side in sides]
        if sum(now) - sum(before) < 0.0002:
            break
    return now


class Meter:
    """Errors: testbed.Failure, also for different replies; testbed.Refusal; OSError."""

    def __init__(self, case: Case, redis: Side, ours: Side) -> None:
        self.case, self.ours, self.sides, self.n_done = case, ours, (redis, ours), 0

    def gateway_s(self) -> float:
        return sum(map(processor_s, self.ours.processes[1:]))

    def round(self, n_turns: int) -> Round:
        if self.case.prepare:
            for side in self.sides:
                self.case.prepare(side)
        before, gateway_before = settle(self.sides), self.gateway_s()
        replies = [[self.case.turn(side, self.n_done + i) for i in range(n_turns)]
                   for side in self.sides]
        redis_s, ours_s = (end - start for end, start in zip(settle(self.sides), before))
        gateway_s = self.gateway_s() - gateway_before
        self.n_done += n_turns
        for pair in list(zip(*replies))[:N_COMPARED]:
            for side, reply in zip(self.sides, pair):
                expect_no_error(side, reply)
            expect_same(self.case.same, *pair)
        return Round(ours_s / n_turns / self.ours.work, redis_s / n_turns, gateway_s / ours_s)

    def warm_up(self, round_s: float) -> int:
        """Return the number of turns that take the slower side about round_s."""
        if not self.case.warms_up:
            return 1
        turn_s = max(self.round(1)[:2])
        if self.case.prepare:
            return 1
        if turn_s < round_s / 4:
            turn_s = max(self.round(4)[:2])
        return max(1, min(round(round_s / turn_s), TURNS_MAX))

    def measure(self, round_s: float) -> Sample:
        """Return the median round, which leaves out snapshots, and the rise of the peak memory."""
        for side in self.sides:
            side.main, side.run_id = side.connect(), len(self.ours.processes)
            if self.case.setup:
                self.case.setup(side)
            side.reset_peaks()
        resident = [side.memory_bytes('VmRSS') for side in self.sides]
        n_turns = self.warm_up(round_s)
        rounds: list[Round] = []
        while len(rounds) < self.case.n_rounds:
            rounds.append(self.round(n_turns))
            used_s = n_turns * sum(r.ours_s + r.redis_s for r in rounds)
            if len(rounds) >= 2 and used_s >= ROUNDS_OF_A_CASE_MAX * round_s:
                break
        median = sorted(rounds, key=lambda r: r.ours_s / r.redis_s)[(len(rounds) - 1) // 2]
        redis_mib, ours_mib = (
            (max(0, side.memory_bytes('VmHWM') - start) + side.tool_peak_bytes) / 2**20
            for side, start in zip(self.sides, resident))
        return {'ratio': median.ours_s / median.redis_s, 'gateway': median.gateway_share,
                'µs': 1e6 * median.ours_s / self.case.n_ops, 'MiB': ours_mib,
                'Redis µs': 1e6 * median.redis_s / self.case.n_ops, 'Redis MiB': redis_mib}
