#!/usr/bin/python3
"""Run clusters through random sequences of the documented procedures; see README.md."""
import argparse
import collections
import functools
import itertools
import math
import os
import random
import shlex
import signal
import sys
import time
import traceback

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '../lib'))

import follower  # noqa: E402
import steps  # noqa: E402
from cluster import Cluster  # noqa: E402
from machines import Programs  # noqa: E402
from testbed import Failure  # noqa: E402

STEPS_PER_LIFE = 20
STEPS_FOR_ALL_KINDS = 1000  # a run of this length must contain every kind
STEPS_FOR_RESTORE = 13
STEP_S_MAX = 30  # on average, in a run of --seconds
WRITES_PER_STEP_MIN = 2


def choose(c, rng, done, only):
    """Choose a possible step. Rare kinds are preferred, and so is a cluster of three."""
    names = [name for name, (_, possible, _) in steps.STEPS.items()
             if possible(c) and (not only or name in only)]
    if not names:
        return None
    weights = [steps.STEPS[name][2] / (1 + done[name]) ** 2 for name in names]
    if 'grow' in names and len(c.members) < 3:
        weights[names.index('grow')] = sum(weights) * 0.7
    return rng.choices(names, weights)[0]


def plan(c, rng, programs, only):
    """Yield the name and function of each step of a life, when the one before is done."""
    yield 'begin', steps.begin
    if c.programs is not programs:
        if rng.random() < 0.25:
            yield 'back_up', steps.back_up
            yield 'restore', steps.restore
        if len(c.members) < 3 and rng.random() < 0.8:
            yield 'grow', steps.grow
        for name in rng.sample(['fill', 'compact', 'back_up', 'restart'], 2):
            yield name, steps.STEPS[name][0]
        has_second = len(c.members) >= 3 and rng.random() < 0.7
        if has_second:
            yield 'replace_by_old', steps.replace_second
        yield 'back_up', steps.back_up
        upgrade = rng.choice(steps.upgrades_from(c.programs))
        yield upgrade.__name__, functools.partial(upgrade, programs=programs)
        if has_second and len(c.members) >= 3 and rng.random() < 0.5:
            yield 'replace', steps.replace_second
    done = collections.Counter()
    while name := choose(c, rng, done, only):
        done[name] += 1
        yield name, steps.STEPS[name][0]


class Run:
    def __init__(self, options):
        self.options = options
        self.programs = Programs(options.concordctl, options.concordkv)
        self.old = options.old_bin and Programs(os.path.join(options.old_bin, 'concordctl'),
                                                os.path.join(options.old_bin, 'concordkv'))
        self.began = time.monotonic()
        self.counts = collections.Counter()
        self.moments = collections.Counter()  # of the continuous backups
        self.n_lives = self.n_writes = self.n_failed = 0

    def elapsed(self):
        return time.monotonic() - self.began

    def is_over(self):
        return (self.counts.total() >= (self.options.steps or math.inf)
                or self.elapsed() >= (self.options.seconds or math.inf)
                or (self.n_failed > 0 and not self.options.keep_going))

    def live(self, seed):
        rng = random.Random(seed)
        begins_old = rng.random() < 0.35 and self.old
        c = Cluster(self.old if begins_old else self.programs,
                    trailing_entries=rng.choice([1, 50, 16384]))
        n, name = 0, ''
        self.n_lives += 1
        try:
            with c:
                for n, (name, function) in enumerate(
                        plan(c, rng, self.programs, self.options.only), 1):
                    c.note(f'==== step {n}: {name}')
                    print(f'{self.elapsed():6.0f} s  seed {seed} step {n:2}  '
                          f'{len(c.members)} voters  {name}', flush=True)
                    self.counts[name] += 1
                    function(c, random.Random(f'{seed} {n}'))
                    c.settle()
                    is_last = n == STEPS_PER_LIFE or self.is_over()
                    if c.programs is self.programs:
                        self.moments.update(follower.after_step(
                            c, random.Random(f'{seed} {n} follow'), is_last))
                    if is_last:
                        break
        except Exception as error:
            if not isinstance(error, Failure):
                traceback.print_exc()
            self.n_failed += 1
            print(f'FAILED in step {n} ({name}) of seed {seed}: {error}\n'
                  f'  files:  {c.root} (begin with operator.log)\n'
                  f'  repeat: {self.command(seed, n)}', flush=True)
        self.n_writes += sum(history.n_acknowledged for history in c.histories)

    def command(self, seed, n_steps):
        o = self.options
        return shlex.join([__file__, o.concordctl, o.concordkv, '--seed', str(seed),
                           '--steps', str(n_steps), *(['--old-bin', o.old_bin] * bool(self.old)),
                           *(['--only', ','.join(o.only)] * bool(o.only))])

    def shortfall(self):
        """Return what the run lacks to count as a test, or None."""
        n = self.counts.total()
        kinds = set(self.options.only or steps.STEPS)
        if self.old:
            kinds |= {steps.upgrades_from(self.old)[0].__name__, 'replace_by_old'}
        if n < (self.options.steps or self.options.seconds / STEP_S_MAX):
            return f'only {n} steps'
        if self.n_writes < n * WRITES_PER_STEP_MIN:
            return f'only {self.n_writes} acknowledged writes in {n} steps'
        if n >= STEPS_FOR_RESTORE and not self.old and not self.moments['restores']:
            return 'no restore from a continuous backup'
        if n >= STEPS_FOR_ALL_KINDS and kinds - set(self.counts):
            return 'no step of the kinds ' + ', '.join(sorted(kinds - set(self.counts)))
        return None


def positive(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError('must be at least 1')
    return int(text)


def kinds(text):
    if set(text.split(',')) - set(steps.STEPS):
        raise argparse.ArgumentTypeError('the kinds are ' + ','.join(steps.STEPS))
    return text.split(',')


def main(arguments):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('concordctl')
    parser.add_argument('concordkv')
    parser.add_argument('--seed', type=int, required=True,
                        help='set the seed of the first life; each further life takes the next')
    length = parser.add_mutually_exclusive_group(required=True)
    length.add_argument('--steps', type=positive, help='stop after this number of steps')
    length.add_argument('--seconds', type=positive, help='begin no step after this time')
    parser.add_argument('--old-bin', metavar='DIR',
                        help='begin some lives with the programs of release 0.2 or later in DIR')
    parser.add_argument('--only', type=kinds, default=[], metavar='KIND,...',
                        help='take only these steps')
    parser.add_argument('--keep-going', action='store_true', help='continue after a failed life')
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run = Run(options)
    except OSError as error:
        parser.error(f'cannot run {error.filename}: {error.strerror}')
    try:
        for seed in itertools.count(options.seed):
            run.live(seed)
            if run.is_over():
                break
    except KeyboardInterrupt:
        return 130
    print(', '.join(f'{name} {n}' for name, n in sorted(run.counts.items())))
    print('continuous backup: ' + ', '.join(f'{name} {run.moments[name]}'
                                            for name in ('kills', 'restores', 'gaps', 'losses')))
    problem = f'{run.n_failed} failed' if run.n_failed else run.shortfall()
    print(f'{run.n_lives} lives, {run.counts.total()} steps and {run.n_writes} acknowledged '
          f'writes in {run.elapsed():.0f} s: {problem or "no failure"}')
    return 1 if problem else 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
