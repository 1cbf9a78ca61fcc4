"""The life of a backup: a cluster of one node, its directories and their copy, and the steps."""
import collections
import contextlib
import os
import shutil
import signal
import struct

from fake_time import DAY_S, HOUR_S, FakeTime
from model import Moment, Place, began, numbers
from testbed import WAIT_S, Connection, Ctl, Node, expect, until

STEP_S = 10  # between two writes, far more than the tolerance of --at
NODE_OPTIONS = ('--bootstrap-wait-ms', 0, '--trailing-entries', 1, '--log-retention-bytes', '1m')
MARKS = 'DOUBTFUL', 'REPLACED', 'FILLED-*', 'RANK-*', 'CONFIRMED'
ACCIDENT = 'accident'  # the value of each key that an accidental cluster writes
STEPS = {}


def step(weight):
    def register(function):
        STEPS[function.__name__] = function, weight
        return function
    return register


class Clocks(FakeTime):
    """The true time, and clocks that are wrong by a number of seconds."""

    def __init__(self, folder, start_s):
        self.wrong = {}
        super().__init__(folder, start_s)

    def wrong_by(self, seconds):
        """Return the variables for a program with such a clock."""
        self.wrong[seconds] = self.path.with_name(f'clock{seconds:+}')
        self.wrong[seconds].touch()
        self.advance(0)
        return {'CLOCK_SHIFT_FILE': str(self.wrong[seconds])}

    def advance(self, seconds):
        super().advance(seconds)
        for skew_s, path in self.wrong.items():
            with open(path, 'r+b') as file:
                file.write(struct.pack('q', self.shift_s + skew_s))


class Life(contextlib.ExitStack):
    def __init__(self, programs, folder, clock, rng, reached):
        super().__init__()
        self.released = None  # an earlier concordctl, which repeats each restore
        self.has_doubt = False  # a history has a mark that earlier releases ignore
        self.taker = programs[0]  # the concordctl that takes the backups
        self.programs, self.folder, self.clock, self.rng = programs, folder, clock, rng
        self.reached = reached  # counts the kinds of events
        self.diary = self.enter_context(open(folder / 'commands.log', 'w', buffering=1))
        self.copy = folder / 'copy'
        self.copy.mkdir()
        self.env = {**clock.env, 'RCLONE_CONFIG': os.devnull, 'TMPDIR': str(folder)}
        self.moments, self.cluster_of, self.manifests = [], {}, {}
        self.id_of = {}  # each line of writes counts as a cluster; those of one share an id
        self.ignored = set()  # the histories of a second cluster
        self.extra_env = {}  # for concordctl
        self.skew_of = {}  # the error of each node's clock, in seconds
        self.spoiled = {}  # the contents that damage has left in each file
        self.spoiled_rounds = set()  # those of the files that a backup can still pack
        self.turns = collections.defaultdict(lambda first=rng.randrange(6): first)
        self.n_nodes = self.n_dirs = self.cluster = 0
        self.reader = self.start(self.new_node())  # receives the restores of the checks
        self.dir = self.new_dir()
        self.begin_line(self.start(self.new_node()), {})
        self.write()

    def in_turn(self, *variants):
        """Return the next variant, so that a short life has each of them."""
        self.turns[variants] += 1
        return variants[self.turns[variants] % len(variants)]

    def note(self, text):
        print(text, file=self.diary)

    @contextlib.contextmanager
    def variables(self, env):
        self.extra_env = env
        yield
        self.extra_env = {}

    def all_variables(self):
        return os.environ | self.env | self.extra_env

    def skewed(self, seconds):
        """Within this context, the clock of concordctl is wrong."""
        self.note(f'# the clock is wrong by {seconds} s')
        return self.variables(self.clock.wrong_by(seconds))

    def program_for(self, *words):
        text = ' '.join(map(str, words))
        takes = text.startswith('backup') and '--any-cluster' not in text
        return self.taker if takes else self.programs[0]

    def ctl(self, *words, code=0, program=None, **how):
        program = program or self.program_for(*words)
        done = Ctl(program, env=self.all_variables()).run(*words, code=None, **how)
        self.note(f'$ {" ".join(done.args[1:])}\n{done.stdout}{done.stderr}exit {done.returncode}')
        expect(code in (None, done.returncode), f'{words} exited with {done.returncode}: '
                                                f'{done.stderr}')
        return done

    def new_node(self, skew_s=0):
        self.n_nodes += 1
        node = self.enter_context(Node(self.programs[1], self.folder, 1, *NODE_OPTIONS,
                                       label=f'node{self.n_nodes}'))
        node.options += ['--initial-cluster', f'1={node.peer}']
        self.skew_of[node] = skew_s
        return node

    def start(self, node):
        node.start(env=os.environ | self.env | self.clock.wrong_by(self.skew_of[node]))
        until(lambda: node.call('DBSIZE') >= 0, 'the node serves')
        return node

    def salvage(self, node):
        """Make a new cluster of all that a stopped node has."""
        for file in node.dir.glob('hardstate.*'):
            file.unlink()
        self.ctl('salvage', node.dir)
        return self.start(node)

    def new_dir(self):
        self.n_dirs += 1
        return self.folder / f'backup{self.n_dirs}'

    def newest(self):
        return max(self.dir.glob('history-*'), default=self.dir)

    def begin_line(self, node, keys):
        self.node = node
        self.cluster += 1
        self.id_of[self.cluster] = node.info()['cluster_id']
        self.record(keys)

    def record(self, keys):
        index = int(self.node.info()['raft_applied_index'])
        moment = Moment(len(self.moments), self.cluster, index, self.clock.now(), keys)
        if self.moments and self.moments[-1].cluster == self.cluster:
            self.moments[-1].next = moment
        self.moments.append(moment)
        self.note(f'# {moment} at @{moment.time:.3f}')
        self.clock.advance(STEP_S)

    def write(self, padding=0, flushes=False):
        """Write one entry. A lost or repeated APPEND stays visible, and FLUSHALL begins a chain."""
        keys, mark = dict(self.moments[-1].keys), f'{len(self.moments)},'
        name, commands = f'k{self.rng.randrange(4)}', []
        if self.rng.random() < 0.15 or flushes:
            keys.clear()
            commands.append(['FLUSHALL'])
        if self.rng.random() < 0.2:
            keys.pop(name, None)
            commands.append(['DEL', name])
        for key in 'all', f'k{self.rng.randrange(4)}':
            keys[key] = keys.get(key, '') + mark
            commands.append(['APPEND', key, mark])
        if padding:
            commands += ['SET', 'padding', self.rng.randbytes(padding)], ['DEL', 'padding']
        with Connection(self.node.port) as c:
            c.send(['MULTI'], *commands, ['EXEC'])
            replies = [c.receive() for _ in range(len(commands) + 2)]
        expect(isinstance(replies[-1], list), f'a write failed: {replies}')
        self.record(keys)

    def write_by_accident(self, node):
        """Write 1 to 4,000 keys, and return their names."""
        names = [f'k{i}' for i in range(int(2 ** self.rng.uniform(0, 12)))]
        node.call('MSET', *(word for name in names for word in (name, ACCIDENT)))
        self.note(f'# {len(names)} keys by accident')
        return names

    def damaged(self, place):
        found = {place / name for name, contents in self.spoiled.items()
                 if (place / name).exists() and (place / name).read_bytes() in contents}
        for name in self.spoiled_rounds:  # a later pack takes over their damage
            found.update(pack for pack in (place / name).parent.glob('*.pack.lz4')
                         if numbers(pack)[0] <= numbers(name)[0] <= numbers(pack)[1] and
                         any(data in pack.read_bytes() for data in self.spoiled[name]))
        return found

    def place(self, path):
        for folder in path.glob('history-*'):
            self.cluster_of.setdefault(folder.name, self.cluster)
        return Place(path, self)

    def restore(self, source, *words):
        """Return the keys, or None after a refusal, and the messages."""
        keys, messages = self.restore_with(self.programs[0], source, *words)
        self.reached['refusal'] += keys is None
        expect('--history' in words or ACCIDENT not in (keys or {}).values(),
               f'{source} {words} restores an accidental cluster')
        if self.released and not self.has_doubt:
            before, _ = self.restore_with(self.released, source, *words)
            expect(keys == before, f'the restore gave {keys}, but the release gives {before}')
            self.reached['restore as released'] += 1
        return keys, messages

    def restore_with(self, program, source, *words):
        with Connection(self.reader.port) as c:
            c.call('FLUSHALL')
            done = self.ctl('restore --online', source, *words, at=[self.reader], code=None,
                            program=program)
            names = c.call('KEYS', '*')
            keys = dict(zip(names, c.call('MGET', *names) if names else ()))
        expect(done.returncode in (0, 1, 3), f'restore exited with {done.returncode}')
        expect(done.returncode == 0 or not keys, 'a refused restore has written keys')
        return None if done.returncode else keys, done.stderr

    def expect_last_write(self, *words):
        """A backup with these options has reported success."""
        path = self.copy if '--copy-to' in words else self.dir
        extra_env, self.extra_env = self.extra_env, {}
        keys, messages = self.restore(path)
        self.extra_env = extra_env
        place = self.place(path)
        expect(keys == self.moments[-1].keys or
               (self.spoiled and (keys is None or self.moments[-1] not in place.restorable)) or
               (keys is None and place.hides() and 'give --history' in messages),
               f'the backup has succeeded, but {path} restores {keys} for {self.moments[-1]}')

    def expect_true_times(self, history):
        """Each time in a name must be one of this life, and a round's that of its writes."""
        first, now = self.moments[0].time - STEP_S, self.clock.now() + 1
        expect(first <= began(history) <= now, f'{history} is named by a wrong clock')
        times = {m.index: m.time for m in self.moments
                 if m.cluster == self.cluster_of[history.name]}
        for file in history.glob('log/*/*.lz4'):
            _, last, _, until_ms = numbers(file)[:4]
            expect(times.get(last, first) - STEP_S / 2 <= until_ms / 1000 <= now,
                   f'{file} is named by a wrong clock')

    def expect_stored(self, path, moments):
        """A command has reported success for these moments."""
        place = self.place(path)
        missing = [str(m) for m in moments if m not in place.restorable]
        expect(not missing or self.spoiled, f'{path} lacks {missing}')

    def back_up(self, path, *words, code=0):
        done = self.ctl('backup', path, *words, at=[self.node], code=code)
        if done.returncode == 0 and path == self.dir:
            self.expect_last_write(*words)
        expect(self.moments[-1] in self.place(path).restorable or self.spoiled,
               f'{path} lacks the last write')
        if '--copy-to' in words:
            self.expect_stored(self.copy, self.moments[-1:])
        return done

    def upload(self, path, is_cut=False):
        """Copy new files as an --exec does, which is far cheaper than rclone: first the data."""
        self.place(path)
        newest = max(path.glob('history-*')).name
        names = [file.relative_to(path) for pattern in (
            'MANIFEST/*', *(f'{newest}/{mark}' for mark in MARKS), f'{newest}/chain-*/*.lz4',
            f'{newest}/log/*/*.lz4', f'{newest}/chain-*/MANIFEST*', f'{newest}/log/END-*')
            for file in sorted(path.glob(pattern))]
        names = [name for name in names if not (self.copy / name).exists() or
                 (self.copy / name).stat().st_size < (path / name).stat().st_size]
        if is_cut and len(names) > 1:
            names = names[:self.rng.randrange(1, len(names))]
            self.reached['cut upload'] += 1
        for name in names:
            (self.copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path / name, self.copy / name)
        self.note(f'# uploaded {" ".join(map(str, names))}')

    @contextlib.contextmanager
    def following(self, *words):
        """Run a continuous backup, and yield a function that makes a write and a round."""
        def has_stored():
            expect(tool.poll() is None, 'the continuous backup has exited')
            return any(numbers(file)[1] >= self.moments[-1].index
                       for file in self.newest().glob('log/*/*.lz4'))

        def write_round():
            for _ in range(self.rng.randint(1, 2)):
                self.write()
            until(has_stored, 'the round is stored')
        output = self.folder / 'follow.log'
        self.note(f'$ backup --follow {self.dir} {" ".join(map(str, words))}')
        self.clock.advance(2)  # the node shows the time of a report in seconds
        started = self.clock.now() - 1
        with open(output, 'w') as log:
            program = self.program_for('backup', *words)
            tool = Ctl(program, env=self.all_variables(), at=[self.node]).start(
                'backup --follow --every 10ms', self.dir, *words, stdout=log, stderr=log)
        with tool:
            try:
                until(lambda: 'following' in output.read_text(), 'the backup runs')
                # The first state must precede the writes, or they cannot be restored.
                if '--copy-to' in words:
                    until(lambda: int(self.node.info()['last_log_backup_time']) > started,
                          'the backup has copied a state')
                else:
                    until(lambda: self.moments[-1] in self.place(self.dir).restorable or
                          self.spoiled, 'the backup has a state')
                first = len(self.moments) - 1
                yield write_round
                tool.send_signal(signal.SIGTERM)
                expect(tool.wait(WAIT_S) == 130, 'the continuous backup did not stop normally')
            finally:
                tool.kill()
                self.note(output.read_text())
        self.reached['gap'] += 'a gap' in output.read_text()
        self.expect_last_write(*words)
        self.expect_stored(self.dir, self.moments[first:])
        if '--copy-to' in words:
            self.expect_stored(self.copy, self.moments[first:])

    def pass_time(self):
        self.clock.advance(self.rng.choice([HOUR_S + 1, 5 * HOUR_S, DAY_S]))


@step(4)
def follow(life):
    uses_rclone = life.rng.random() < 0.05
    with life.following(*['--copy-to', life.copy] * uses_rclone) as write_round:
        for _ in range(life.rng.randint(1, 4)):
            write_round()
            if life.rng.random() < 0.2:
                life.pass_time()
    life.upload(life.dir, life.rng.random() < 0.3)


@step(3)
def back_up(life):
    life.write()
    life.pass_time()
    life.back_up(life.dir)
    life.upload(life.dir, life.rng.random() < 0.3)


@step(2)
def manual_run(life):
    """Back up into another directory with the same copy, while the service runs or is stopped."""
    def run():
        life.back_up(other := life.new_dir())
        life.upload(other, life.rng.random() < 0.2)
    if life.in_turn('stopped', 'runs') == 'stopped':
        life.write()
        return run()
    with life.following() as write_round:
        write_round()
        run()
        write_round()
    return life.upload(life.dir)


@step(2)
def outage(life):
    """Let the node release entries that the backup lacks."""
    if not (life.newest() / 'log').exists():
        follow(life)
    life.write()
    missed = life.moments[-1].index
    for _ in range(3):
        life.write(padding=900000)
        life.node.call('CONCORDKV', 'COMPACT')
    until(lambda: life.node.inline(f'CONCORDKV BACKUP LOG {missed}').startswith('-NOTFOUND'),
          'the node has released the entry', 10)
    follow(life)


@step(2)
def damage(life):
    place = life.rng.choice([life.copy, life.copy, life.dir])
    files = [file for pattern in ('chain-*/*.lz4', 'log/*/*.lz4', 'chain-*/MANIFEST-*')
             for file in sorted(place.glob(f'history-*/{pattern}'))]
    if not files:
        return
    file, how = life.rng.choice(files), life.in_turn('changed', 'cut', 'deleted')
    data = bytearray(file.read_bytes())
    at = life.rng.randrange(len(data))
    data[at] ^= 0x55
    life.note(f'# {how} at {at}: {file}')
    life.reached[f'{how} file'] += 1
    contents = life.spoiled.setdefault(file.relative_to(place), set())
    if how == 'deleted':
        file.unlink()
    else:
        times = file.stat().st_atime, file.stat().st_mtime
        file.write_bytes(data if how == 'changed' else data[:at])
        os.utime(file, times)
        contents.add(file.read_bytes())
        if place == life.dir and file.match('log/*/*[0-9].lz4'):
            life.spoiled_rounds.add(file.relative_to(place))


@step(1)
def repair(life):
    """Afterwards, the copy must restore all that the directory's present history can."""
    own = life.newest().name
    # Damage that it cannot repair gives exit code 3.
    has_damage = life.damaged(life.dir) or any(
        h.is_damaged for h in life.place(life.copy).histories if h.path.name == own)
    done = life.back_up(life.dir, '--copy-to', life.copy, '--repair',
                        code=None if has_damage else 0)
    expect(done.returncode != 0 or not any(
        h.has_damaged_data for h in life.place(life.copy).histories
        if h.path.name == max(life.dir.glob('history-*')).name), '--repair has left damage')
    local = life.place(life.dir)
    if not any(history.is_damaged for history in local.histories):
        missing = {m for m in local.restorable if m.cluster == life.cluster and
                   m.is_among(local.histories[-1].indexes)} - set(life.place(life.copy).restorable)
        expect(not missing, f'after the repair, the copy lacks {[*map(str, missing)]}')
        for file in life.damaged(life.copy):
            original = life.dir / file.relative_to(life.copy)
            expect(life.newest() not in original.parents or not original.exists(),
                   f'{file} stays damaged')


@step(3)
def trim(life, hours=None, trims_copy=None):
    """No moment of the kept period may be lost, in the directory or in the copy."""
    if hours is None:
        hours, trims_copy = life.rng.choice([1, 6, 30]), life.rng.random() < 0.5
    life.write()
    life.pass_time()
    before = [(life.place(path), set(path.glob('history-*/chain-*/base-*')))
              for path in (life.dir, life.copy)]
    limit = life.clock.now() - hours * HOUR_S
    life.back_up(life.dir, '--keep', f'{hours}h',
                 *['--copy-to', life.copy, '--trim-copy'] * trims_copy)
    for (place, bases), name in zip(before, ('directory', 'copy')):
        life.reached[f'trimmed {name}'] += not all(base.exists() for base in bases)
        after = life.place(place.path).restorable
        lost = [str(m) for m in place.restorable if m not in after and
                (m.next.time if m.next else m.time) > limit + STEP_S]
        expect(not lost, f'--keep {hours}h has deleted {lost} from the {name}')


@step(1)
def lose_directory(life):
    life.reached['lost directory'] += life.dir.exists()
    shutil.rmtree(life.dir, ignore_errors=True)
    life.note('# the directory is lost')
    life.rng.choice([trim, follow])(life)


def copied_moments(life):
    return [(h, m) for h in life.place(life.copy).histories for m in life.moments
            if m.cluster == h.cluster and m.index in h.indexes]


def restore_cluster(life, history, moment):
    life.node.kill()
    life.clock.advance(STEP_S)
    node, is_online = life.new_node(), life.in_turn('online', 'offline') == 'online'
    words = 'restore', life.copy, '--history', history.path.name, '--at', moment.index
    if is_online:
        life.ctl(*words, '--online', at=[life.start(node)])
    else:
        life.ctl(*words, '--data-dir', node.dir, '--cluster-name', 'concordkv', *node.options[-2:])
        life.start(node)
    life.reached['online restore' if is_online else 'offline restore'] += 1
    life.begin_line(node, moment.keys)


@step(1.5)
def replace_cluster(life):
    """Restore any moment into a new cluster, which may get a backup before its first write."""
    if not (choices := copied_moments(life)):
        return
    backs_up = life.rng.random() < 0.5
    restore_cluster(life, *life.rng.choice(choices))
    life.dir = life.new_dir()
    if backs_up:
        life.back_up(life.dir)
        life.upload(life.dir)
