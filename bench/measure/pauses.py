#!/usr/bin/env python3
"""Check the processor time of the most costly requests, and of their longest loop iteration.

The requests are those of tests/cluster/test_command_cost.c, at their full sizes. The host of a
virtual machine can inflate even processor time, by 3 ms for each MiB of memory that it provides for
the first time. So the best of several runs counts for each request. Exits with 1 if a request has
exceeded a bound in every run."""
import argparse
import os
import re
import subprocess
import sys

import common

N_RUNS = 5
# For each kind of request, in ms: all its processor time on a node, and that of one iteration.
# In a case, a million arguments or a large name need up to 50 ms of an iteration on an idle
# machine; 100 ms are a third of the election timeout. A case that uses up COMMAND_WORK_MAX needs
# 1 s, and up to 5 s while others share the memory bus. Without that limit, it would need 30 s.
BOUNDS = {'command': (2000, 50), 'transaction': (2000, 50), 'case': (2000, 100),
          'all-work': (8000, 100)}


def measure() -> dict[tuple[int, str], str]:
    """Return the requests that exceed a bound in one run, with their times."""
    done = subprocess.run([common.ROOT / 'scripts/test', '^cluster/test_command_cost$', '-V'],
                          env={**os.environ, 'COMMAND_COST_FULL': 'yes'}, text=True,
                          stdout=subprocess.PIPE)
    rows = re.findall(r'^\d+: cost (\S+) (\d+) (\d+) (.*)', done.stdout, re.M)
    if done.returncode != 0 or not rows:
        sys.exit(f'{done.stdout[-4000:]}cluster/test_command_cost has failed')
    common.progress(f'{len(rows)} requests took up to {max(int(row[1]) for row in rows)} ms, and '
                    f'{max(int(row[2]) for row in rows)} ms in one iteration')
    return {(i, name): f'{kind} {name}: {ms} ms, {loop_ms} ms in one iteration'
            for i, (kind, ms, loop_ms, name) in enumerate(rows)
            if int(ms) > BOUNDS[kind][0] or int(loop_ms) > BOUNDS[kind][1]}


def main() -> int:
    argparse.ArgumentParser(description=__doc__).parse_args()
    slow = measure()
    for _ in range(1, N_RUNS):
        if slow:
            slow = {request: times for request, times in measure().items() if request in slow}
    print(*slow.values() or ['each request is within its bounds'], sep='\n')
    return int(bool(slow))


if __name__ == '__main__':
    sys.exit(main())
