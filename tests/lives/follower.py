"""A continuous backup that runs through all steps, and restores from its off-site copy."""
import datetime
import json
import random
import shutil
import signal
import subprocess
import threading
import time

from machines import Machine
from testbed import Connection, Ctl, Failure, expect, member_list

RUN_S_MAX = 4  # between two kills
CHECK_CHANCE = 0.3
LOSS_CHANCE = 0.25  # of the volume, after a check
# Never replaces or deletes a file. As in a bucket, a file appears complete or not at all.
UPLOAD = """cd {dir} && {{ grep 'lz4$' $BACKUP_NEW; grep -v 'lz4$' $BACKUP_NEW; }} |
    while read -r f; do
    [ -e {copy}/$f ] || {{ install -D $f {copy}.$$ && mkdir -p {copy}/${{f%/*}} &&
    mv {copy}.$$ {copy}/$f; }} || exit; done"""


class Follower(threading.Thread):
    """Runs `concordctl backup --follow` for one history; kills and restarts it at random."""

    def __init__(self, cluster, seed):
        super().__init__(daemon=True)
        self.cluster, self.history, self.rng = cluster, cluster.history, random.Random(seed)
        self.dir = cluster.root / 'follow'
        self.copy = cluster.root / 'offsite'  # the same for all histories
        if self.dir.exists():  # each follower begins with an empty volume
            self.dir.rename(cluster.root / f'lost{time.monotonic_ns()}')
        self.ctl = Ctl(cluster.programs.ctl, stdin=subprocess.DEVNULL)
        self.stopping, self.spared = threading.Event(), threading.Event()
        self.n_kills = self.n_gaps = 0
        self.start()

    def run(self):
        with open(f'{self.dir}.log', 'a') as log:
            while not self.stopping.is_set():
                members = list(self.cluster.members)
                process = self.ctl.start('backup', self.dir, '--follow', '--every', '150ms',
                                         '--exec', UPLOAD.format(dir=self.dir, copy=self.copy),
                                         '--timeout', '10s', at=members, stderr=log,
                                         stdout=subprocess.PIPE)
                self.stopping.wait(self.rng.random() * RUN_S_MAX)
                while (self.spared.is_set() and members == self.cluster.members
                       and process.poll() is None and not self.stopping.wait(0.05)):
                    pass
                process.send_signal(self.rng.choice([signal.SIGKILL] * 3 + [signal.SIGTERM]))
                process.communicate()  # also waits for an upload that outlives a kill
                code = process.returncode
                self.n_kills += 1
                # 5: the cluster was down for the whole timeout.
                if code > 0 and code not in (5, 130) and not self.history.has_ended:
                    self.cluster.failures.append(
                        Failure(f'backup --follow exited with {code}; see {self.dir}.log'))
                    return

    def stop(self):
        self.stopping.set()
        self.join()


def on_files(c, *words):
    return c.try_ctl(*words, '-o', 'json', at=[])


def seconds_of(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def restorable_ranges(c):
    """Wait until the backup has all writes so far. Return its ranges and its number of gaps."""
    now = time.time()

    def verified():
        if all(int(m.info().get('last_log_backup_time', 0)) < now for m in c.members):
            return None
        report = json.loads(on_files(c, 'verify', c.follower.copy).stdout)
        for problem in report['problems']:
            expect(problem['problem'].startswith('a gap'), f'verify reports: {problem}')
        ranges = report['ranges']
        expect(ranges, 'verify lists no range')
        return ranges, len(report['problems'])
    return c.until(verified, 'the continuous backup is up to date')


def restore_moment(c, rng, history, name, ranges):
    """Restore next to the cluster, and compare the data with the history."""
    chosen = rng.choice(ranges)
    if 'unknown' in (chosen['first_time'], chosen['last_time']):
        chosen = ranges[-1]
    first, last = seconds_of(chosen['first_time']), seconds_of(chosen['last_time'])
    moment = rng.randint(round(first * 1000), round(last * 1000)) / 1000
    with Machine(c.root, 'restored', 1) as machine:
        machine.program = c.programs.server
        machine.options = {'cluster-name': 'restored', 'bootstrap-wait-ms': 0,
                           'initial-cluster': member_list([machine])}
        done = on_files(c, 'restore', c.follower.copy, '--at', f'@{moment:.3f}', '--history', name,
                        '--data-dir', machine.dir, '--cluster-name', 'restored',
                        '--initial-cluster', member_list([machine]))
        # An earlier history may have ended during an upload, which causes a warning.
        expect(done.returncode == 0 and (not done.stderr or history is not c.history),
               f'restore failed: {done.stderr}')
        machine.start()

        def audit():
            with Connection(machine.port) as connection:
                history.audit(connection, f'the state of {moment:.3f}', moment)
            return True
        c.until(audit, 'the restored node serves')
    shutil.rmtree(machine.dir)


def after_step(c, rng, is_last):
    """Follow a new history, and sometimes check the backup. Return counts for the report."""
    is_new = c.follower is None
    if is_new:
        c.follower = Follower(c, rng.random())
    if not is_new and not is_last and rng.random() >= CHECK_CHANCE:
        return {}
    follower = c.follower
    follower.spared.set()
    ranges, n_gaps = restorable_ranges(c)
    follower.spared.clear()
    if not is_new:
        c.copied.append((c.history, next(follower.dir.glob('history-*')).name, ranges))
        restore_moment(c, rng, *rng.choice([c.copied[-1], rng.choice(c.copied)]))
    counts = {'kills': follower.n_kills, 'restores': int(not is_new),
              'gaps': n_gaps - follower.n_gaps}
    follower.n_kills, follower.n_gaps = 0, n_gaps
    if not is_new and not is_last and rng.random() < LOSS_CHANCE:
        c.stop_follower()
        counts['losses'] = 1
        after_step(c, rng, False)
    return counts
