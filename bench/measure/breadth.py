"""The setting `breadth` of run.py: the processor time of every command and verb, as a ratio to
that of one Redis that syncs every write.

Each case runs at a usual size and at ten times that size; its row has the worse ratio. Both
servers get the same requests, and their replies are compared. A row counts all threads of the
leader, and those of the gateway or tool that it uses. Redis does not rewrite its AOF.
A run is invalid after an error, a different reply or an election.

breadth_case.py says how to write a row. tests/tidy/timed.py fails if a command has none."""
import argparse
import contextlib
import fnmatch
import shutil
import statistics
import sys
from pathlib import Path
from typing import Callable, Iterator, Optional, Sequence

import breadth_basics
import breadth_chart
import breadth_clients
import breadth_collections
import breadth_scripts
import breadth_tools
import breadth_values
import common
from breadth_case import Case, Family
from breadth_meter import Meter, expect_no_error
from breadth_sides import Servers, Side
from common import testbed
from results import NOW, Results, Row, Sample, arrow, figure, table


def by_name(*functions: Callable[[Family], None]) -> dict[str, Callable[[Family], None]]:
    return {function.__name__.replace('_', '-'): function for function in functions}


TOOLS = by_name(*breadth_tools.FAMILIES)
FAMILIES = {**by_name(*breadth_basics.FAMILIES, *breadth_values.FAMILIES,
                      *breadth_collections.FAMILIES, *breadth_scripts.FAMILIES,
                      *breadth_clients.FAMILIES), **TOOLS}
SIZES, VIA_GATEWAY, N_WORST, N_NAMED = (1, 10), ' via gateway', 10, 5


DIRECT, GATEWAY, TOOL = GROUPS = ('commands, direct', 'through the gateway, both processes',
                                  '`concordctl` and the benchmark')


def group_of(row: str) -> str:
    return GATEWAY if row.endswith(VIA_GATEWAY) else TOOL if row.split('/')[0] in TOOLS else DIRECT


def build_family(name: str, times: int, seed: int) -> Family:
    family = Family(name, times, seed)
    FAMILIES[name](family)
    return family


def wanted_cases(name: str, times: int, seed: int,
                 only: Sequence[str]) -> Iterator[tuple[Family, Case]]:
    """Each of `only` is a pattern of FAMILY or of FAMILY/CASE."""
    patterns = [case or '*' for family, _, case in (pattern.partition('/') for pattern in only)
                if fnmatch.fnmatchcase(name, family)]
    if patterns:
        family = build_family(name, times, seed)
        yield from ((family, case) for case in family.cases
                    if any(fnmatch.fnmatchcase(case.name.split('/')[1], p) for p in patterns))


def prepare(args: argparse.Namespace) -> None:
    for program in 'redis-cli', 'openssl':
        if shutil.which(program) is None:
            sys.exit(f'{program} is missing: run scripts/install-deps bench check')


def start(stack: contextlib.ExitStack, args: argparse.Namespace, programs: Path,
          family: Family) -> Servers:
    servers = Servers(stack, programs, args.port, args.nodes, family.has_tls, family.password)
    for process in servers.redis, servers.leader():
        with Side(servers, process) as side:
            connection = side.connect()
            for requests in family.fills:
                expect_no_error(side, connection.pipeline(requests))
    servers.await_usual_timeouts()
    return servers


def measure_row(servers: Servers, case: Case, has_gateway: bool, round_s: float) -> Sample:
    leader = servers.leader()
    node = Side(servers, leader)
    term = node.info('raft_term')
    with Side(servers, servers.redis) as redis, \
            Side(servers, leader, *[servers.gateway] * has_gateway) as ours:
        sample = Meter(case, redis, ours).measure(round_s)
    testbed.expect(node.info('raft_term') == term, 'there was an election')
    return sample


def measure_family(args: argparse.Namespace, programs: Path, name: str,
                   times: int) -> dict[str, Sample]:
    """A row that fails gets no ratio, and the next one gets new servers."""
    samples: dict[str, Sample] = {}
    servers: Optional[Servers] = None
    with contextlib.ExitStack() as stack:
        for family, case in wanted_cases(name, times, args.seed, args.only):
            for has_gateway in (False, True) if case.has_gateway else (False,):
                row = case.name + VIA_GATEWAY * has_gateway
                try:
                    servers = servers or start(stack, args, programs, family)
                    samples[row] = measure_row(servers, case, has_gateway, args.round_ms / 1000)
                    common.progress(f'   {times:2}x {samples[row]["ratio"]:6.2f} {row}')
                except (testbed.Failure, testbed.Refusal, OSError) as error:
                    causes = '; '.join((str(error), *(servers.exited() if servers else ())))
                    common.progress(f'   {times:2}x FAILED {row}: {causes}')
                    samples[row], servers = {'failed': 1}, None
                    stack.close()
    return {row: {**sample, 'times': times, 'seed': args.seed} for row, sample in samples.items()}


def measure(args: argparse.Namespace, results: Results) -> None:
    for i, name in enumerate(FAMILIES, 1):
        turns = [(build, measure_family(args, programs, name, times))
                 for times in SIZES for build, programs in args.builds.items()]
        if any(samples for _, samples in turns):
            results.replace_rows(turns)
            common.progress(f'   {name} is done: family {i} of {len(FAMILIES)}')
    if not results.rows:
        sys.exit(f'no row matches --only; the families are {", ".join(FAMILIES)}')
    if failed := [row for row in results.rows if results.values(row, 'failed', NOW)]:
        sys.exit(f'these rows have failed: {", ".join(failed)}')


def worst_first(r: Results, build: str = NOW) -> dict[str, float]:
    """The ratio of each row that has one."""
    ratios = {row: max(found) for row in r.rows if (found := r.rounds(row, 'ratio', build))}
    return dict(sorted(ratios.items(), key=lambda item: -item[1]))


def group_row(r: Results, group: str) -> Row:
    builds = [ratios for build in r.builds if (ratios := [
        ratio for row, ratio in worst_first(r, build).items() if group_of(row) == group])]
    return builds and (group, len(builds[-1]), arrow(map(statistics.geometric_mean, builds)),
                       arrow(map(max, builds)))


def tables(r: Results) -> str:
    slowest = [(row, figure(ratio)) for row, ratio in worst_first(r).items()
               if group_of(row) == DIRECT]
    return (table(('ratio to Redis; lower is better', 'rows', 'geometric mean', 'worst'),
                  [row for group in GROUPS if (row := group_row(r, group))]) +
            table(('the slowest commands; lower is better', 'ratio'), slowest[:N_NAMED]))


def details(r: Results) -> str:
    """The costs are those of one operation at the worse size; MiB is the rise of the peak."""
    costs = 'µs', 'Redis µs', 'MiB', 'Redis MiB'
    rows = []
    for row in list(worst_first(r))[:N_WORST]:
        worse = max(r.rows[row][NOW], key=lambda sample: sample.get('ratio', 0))
        rows.append((row, arrow(r.values(row, 'ratio', pick=max)), f'{worse["times"]}x',
                     *(figure(worse[cost]) for cost in costs), f'{worse["gateway"]:.0%}'))
    return table(('the worst rows', 'ratio', 'size', *costs, 'in the gateway'), rows)


def chart(r: Results) -> str:
    return breadth_chart.draw([(row, GROUPS.index(group_of(row)), ratio)
                               for row, ratio in worst_first(r).items()],
                              [group.replace('`', '') for group in GROUPS])


def summary(r: Results) -> list[Row]:
    return []
