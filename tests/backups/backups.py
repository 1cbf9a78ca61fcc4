#!/usr/bin/python3
"""Run backups through random lives, and compare each restore with a model; see README.md."""
import argparse
import collections
import itertools
import os
import random
import shutil
import sys
import tempfile
import time
import traceback
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))

import checks  # noqa: E402
import faults  # noqa: E402
from life import STEPS, Clocks, Life  # noqa: E402

N_STEPS = 10
COVER_LIVES_MAX = 100
START_S = 1767225600  # 2026-01-01
EVENTS = ('gap', 'cut upload', 'changed file', 'cut file', 'deleted file',
          'trimmed directory', 'trimmed copy', 'lost directory', 'online restore',
          'offline restore', 'download', 'exact restore', 'refusal',
          'later writes in an older folder', 'verify passes', 'verify fails',
          'gap outside the period')
RARE_EVENTS = ('earlier state',)  # expected only of a run with --seconds


def live(args, folder, seed, kinds, reached):
    rng, programs = random.Random(seed), args.programs
    names = args.steps or rng.choices(kinds, [STEPS[kind][1] for kind in kinds], k=N_STEPS)
    with Life(programs, folder, Clocks(folder, START_S), rng, reached) as life:
        life.released = args.released
        if args.released and seed % 2 == 0:
            life.taker = args.released
        for n, name in enumerate(names):
            life.note(f'\n#### {name}')
            # Timing can change the files, and so what a step draws; later steps stay the same.
            life.rng = random.Random(f'{seed} step {n}')
            STEPS[name][0](life)
            reached[name] += 1
            life.rng = random.Random(f'{seed} check {n}')
            checks.check(life, life.copy if life.rng.random() < 0.7 else life.dir)


def main(words):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('programs', nargs=2, type=os.path.abspath, help='concordctl, concordkv')
    parser.add_argument('--seed', type=int, nargs='+', default=[1], help='the lives to run')
    parser.add_argument('--seconds', type=int, default=0, help='go on with the next seeds')
    parser.add_argument('--without', nargs='+', default=[], choices=STEPS, help='steps to omit')
    parser.add_argument('--steps', nargs='+', default=[], choices=STEPS, help='run just these')
    parser.add_argument('--released', type=os.path.abspath, help='an earlier concordctl')
    parser.add_argument('--cover', action='store_true', help='fail unless each event occurs')
    parser.add_argument('--keep-going', action='store_true', help='continue after a failure')
    args = parser.parse_args(words)
    kinds = [kind for kind in STEPS if kind in (args.steps or STEPS) and kind not in args.without]
    reached, end, n_lives, n_failed = collections.Counter(), time.monotonic() + args.seconds, 0, 0
    events = (*kinds, *(event for kind in kinds for event in faults.EVENTS.get(kind, ())),
              *EVENTS * (not args.steps), *RARE_EVENTS * (args.seconds > 0),
              *['restore as released'] * bool(args.released))

    def missing():
        return [event for event in events if args.cover and not reached[event]]

    def continues(_):
        """A slow machine needs more time to reach the rare events."""
        return time.monotonic() < end or (
            args.seconds > 0 and missing() and n_lives < COVER_LIVES_MAX)

    later = itertools.takewhile(continues, itertools.count(args.seed[-1] + 1))
    for seed in itertools.chain(args.seed, later):
        folder = Path(tempfile.mkdtemp(prefix=f'backups-{seed}-'))
        n_lives += 1
        try:
            live(args, folder, seed, kinds, reached)
            shutil.rmtree(folder)
        except Exception as error:
            n_failed += 1
            print(error if isinstance(error, AssertionError) else traceback.format_exc(),
                  f'\n  see {folder}/commands.log; repeat it with:', __file__, *args.programs,
                  '--seed', seed, *['--without'] * bool(args.without), *args.without,
                  *['--released', args.released] * bool(args.released),
                  *['--steps'] * bool(args.steps), *args.steps, flush=True)
            if not args.keep_going:
                return 1
    print(f'{n_lives} lives, {n_failed} failed:', ', '.join(f'{reached[e]} {e}' for e in events))
    if missing():
        print('the run is invalid, because it lacks:', ', '.join(missing()))
        return 1
    return int(n_failed > 0)


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
