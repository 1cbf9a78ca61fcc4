"""The steps in which a backup cannot trust its clock, its directory or its remote."""
import contextlib
import json
import shutil
import subprocess
from pathlib import Path

import checks
import clusters
from crypt_remote import crypt_variables
from fake_time import DAY_S, HOUR_S
from life import STEP_S, copied_moments, follow, restore_cluster, step, trim
from model import Place
from testbed import Connection, expect

EVENTS = {
    'wrong_clock': ('trim ahead', 'chain behind', 'rounds', 'first backup'),
    'roll_back': ('directory', 'machine', 'idle machine', 'followed machine'),
    'second_cluster': ('trim beside an idle cluster',),
    'failed_download': ('restore despite a failed download',),
    'old_directory': ('restored cluster', 'salvaged cluster', 'confirmed cluster'),
    'accident': ('lost volume', 'lost machine', 'short salvage'),
    'succession': clusters.EVENTS,
    'full_volume': ('freed by a run', 'freed by --follow')}


def add_chain(life):
    life.write(flushes=True)
    life.back_up(life.dir)
    life.upload(life.dir)


@step(2)
def wrong_clock(life):
    """The clock of the backup's machine is wrong for one run. That of the cluster is right."""
    variant = life.in_turn(*EVENTS['wrong_clock'])
    life.reached[variant] += 1
    if variant == 'trim ahead':
        add_chain(life)
        add_chain(life)
        with life.skewed(8 * DAY_S):
            trim(life, 30, True)
    elif variant == 'chain behind':
        add_chain(life)
        with life.skewed(-8 * DAY_S):
            add_chain(life)
        trim(life, 30, True)
    else:
        if variant == 'first backup':
            life.dir = life.new_dir()
        with life.skewed(life.rng.choice([-DAY_S, -HOUR_S, HOUR_S, DAY_S])):
            life.rng.choice([follow, follow if variant == 'rounds' else add_chain])(life)
        for history in life.dir.glob('history-*'):
            life.expect_true_times(history)
        life.write()
        checks.check_age(life, life.dir)


def copy_writes(life, follows, n_writes):
    """Back up with rclone, which alone lets the backup read its copy."""
    if follows:
        with life.following('--copy-to', life.copy) as write_round:
            for _ in range(n_writes):
                write_round()
    else:
        for _ in range(n_writes):
            life.write()
        life.back_up(life.dir, '--copy-to', life.copy)


@step(2)
def roll_back(life):
    """The directory returns to a snapshot, alone or with the node."""
    variant = life.in_turn(*EVENTS['roll_back'])
    life.reached[variant] += 1
    has_node = variant != 'directory'
    follows = variant == 'followed machine' or (variant != 'machine' and life.rng.random() < 0.5)
    life.back_up(life.dir)
    life.upload(life.dir)
    keys, saved = life.moments[-1].keys, life.new_dir()
    folders = [life.dir, *[life.node.dir] * has_node]
    if has_node:
        life.node.stop()
    for folder in folders:
        shutil.copytree(folder, saved / folder.name, symlinks=True)
    if has_node:
        life.start(life.node)
    copy_writes(life, follows, life.rng.randint(2, 4))

    life.note(f'# rolled back: {variant}')
    if has_node:
        life.node.kill()
    for folder in folders:
        shutil.rmtree(folder)
        (saved / folder.name).rename(folder)
    left = list(life.dir.glob('history-*'))
    if has_node:
        life.begin_line(life.start(life.node), keys)
    if life.rng.random() < 0.3:  # as if the remote were down at the start
        life.ctl('backup', life.dir, at=[life.node])
    copy_writes(life, follows, 0 if variant == 'idle machine' else life.rng.randint(1, 2))
    for history in left * has_node:  # the model knows only one line of writes in each
        shutil.rmtree(history)


@step(1)
def second_cluster(life):
    """Another cluster copies to the same path, and is then idle. At the end it moves away."""
    def run_other(*words):
        return life.ctl(*words, at=[other])

    add_chain(life)
    other, other_dir = life.start(life.new_node()), life.new_dir()
    other.call('SET', 'all', 'other')
    run_other('backup', other_dir, '--copy-to', life.copy)
    name = next(other_dir.glob('history-*')).name
    life.ignored.add(name)
    warnings = life.ctl('backup', life.dir, '--copy-to', life.copy, at=[life.node]).stderr
    expect('another cluster' in warnings or life.spoiled, 'no warning of the other cluster')

    keys = life.moments[-1].keys
    life.node.call('DEL', *keys)
    life.record({})
    done = life.ctl('restore --online --match *', life.copy, at=[life.node], code=None)
    with Connection(life.node.port) as c:
        found = {key: c.call('GET', key) for key in c.call('KEYS', '*')}
    expect(found == keys or (done.returncode != 0 and not found and
                             (life.spoiled or life.place(life.copy).hides())),
           f'restore --match wrote {found} instead of {keys}')
    if found:
        life.record(keys)

    for _ in range(2):
        life.clock.advance(2 * HOUR_S)
        add_chain(life)
    life.clock.advance(2 * HOUR_S)
    life.ctl('backup --keep 1h --trim-copy', life.dir, '--copy-to', life.copy, at=[life.node])
    report = json.loads(run_other('verify -o json --history', name, life.copy).stdout)
    expect(report['cluster'] == 'this', 'the idle cluster has lost its backup')
    life.reached['trim beside an idle cluster'] += 1
    other.kill()
    shutil.rmtree(life.copy / name)


@step(1.5)
def failed_download(life):
    """Restore from an encrypted copy, which does not deliver its changed files."""
    if life.rng.random() < 0.5:
        follow(life)
    add_chain(life)
    folder = life.new_dir()
    env = crypt_variables(folder)
    subprocess.run(['rclone', 'copy', '-q', life.copy, 'crypt:'], check=True,
                   env=life.all_variables() | env)
    files = sorted(file for file in life.copy.glob('history-*/**/*') if file.is_file())
    # The first is fetched by every restore, although few need it.
    refused = {life.rng.choice([file for file in files if 'MANIFEST' in file.name]),
               life.rng.choice(files)}
    for file in refused:
        life.note(f'# not delivered: {file}')
        encrypted = folder / f'{file.relative_to(life.copy)}.bin'
        data = encrypted.read_bytes()
        encrypted.write_bytes(data[:-1] + bytes(byte ^ 1 for byte in data[-1:]))
    life.place(life.copy)
    place, n_exact = Place(life.copy, life, refused), life.reached['exact restore']
    with life.variables(env):
        for function in checks.check_newest, life.rng.choice([checks.check_index,
                                                              checks.check_time]):
            function(life, place, 'crypt:')
    life.reached['restore despite a failed download'] += life.reached['exact restore'] > n_exact


@step(2)
def old_directory(life):
    """A new cluster is the real one, and continues the directory."""
    kind = life.in_turn(*EVENTS['old_directory'])
    add_chain(life)
    if not (choices := copied_moments(life)):
        return
    stored = life.place(life.dir).restorable
    life.node.kill()
    if kind == 'restored cluster':
        restore_cluster(life, *life.rng.choice(choices))
    elif kind == 'salvaged cluster':
        life.begin_line(life.salvage(life.node), life.moments[-1].keys)
    else:
        life.begin_line(life.start(life.new_node()), {})
    if not life.moments[-1].keys or life.rng.random() < 0.5:
        life.write()
    if kind == 'confirmed cluster':
        life.has_doubt = True
        life.ctl('backup --any-cluster --confirm', life.dir, at=[life.node])
    elif life.rng.random() < 0.5:
        life.ctl('backup --any-cluster --keep 1', life.dir, at=[life.node])
    else:
        with life.following('--any-cluster', '--keep', 1) as write_round:
            write_round()
    expect(life.restore(life.dir)[0] == life.moments[-1].keys, f'the {kind} is not restored')
    expect(set(stored) <= set(life.place(life.dir).restorable), 'an earlier history has shrunk')
    life.upload(life.dir)
    life.reached[kind] += 1


@step(2)
def accident(life):
    """A cluster that lacks the data takes any number of keys, for longer than --keep.
    Then the real one returns."""
    def back_up(*words):
        life.ctl('backup --keep 1h', folder, *options, *words, at=[wrong], program=life.programs[0])

    kind, wrong = life.in_turn(*EVENTS['accident']), life.new_node()
    if kind == 'short salvage':
        life.node.kill()
        shutil.copytree(life.node.dir, wrong.dir, dirs_exist_ok=True)
        life.start(life.node)
    add_chain(life)
    stored = {path: life.place(path).restorable for path in (life.dir, life.copy)}
    folder = life.new_dir() if kind == 'lost machine' else life.dir
    options = ['--any-cluster'] * (folder == life.dir or life.rng.random() < 0.5)
    (life.salvage if kind == 'short salvage' else life.start)(wrong)
    limits = [[]]
    for _ in range(2):
        wrong.call('FLUSHALL')
        n_keys = len(life.write_by_accident(wrong))
        back_up()
        limits += (['--at', wrong.info()['raft_applied_index']],
                   ['--at', f'@{life.clock.now() + STEP_S:.0f}'])
        life.clock.advance(2 * HOUR_S)
    back_up('--copy-to', life.copy, '--trim-copy')
    wrong.kill()
    life.ignored.add(name := max(folder.glob('history-*')).name)
    places = [life.copy] + [folder] * (folder == life.dir)
    had_doubt, life.has_doubt = life.has_doubt, True
    for path in places:
        expect(life.place(path).restorable == stored[path], f'the accident has aged out {path}')
        for words in limits:
            keys, messages = life.restore(path, *words)
            expect(keys is None and 'by accident' in messages, f'{path} restores {keys}')
        keys, _ = life.restore(path, '--history', name)
        expect(len(keys or ()) == n_keys, f'{path} has no backup of the accident')
    life.has_doubt = had_doubt
    if folder != life.dir or life.rng.random() < 0.5:
        life.write()
    life.back_up(life.dir, '--any-cluster')
    life.upload(life.dir)
    for path in places:
        shutil.rmtree(path / name)
    life.reached[kind] += 1


@contextlib.contextmanager
def on_full_volume(life):
    """Move the directory to a tmpfs without free space, which has its own namespace."""
    (mount := life.new_dir()).mkdir()
    kib = 1024 + sum(file.lstat().st_size // 1024 + 8 for file in life.dir.rglob('*'))
    with subprocess.Popen(['unshare', '-rm', 'sh', '-c',
                           f'mount -t tmpfs -o size={kib}k none "$0" && echo && exec cat', mount],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        expect(holder.stdout.readline(), 'cannot mount a tmpfs')
        home, volume = life.dir, Path(f'/proc/{holder.pid}/root{mount}')
        life.dir = shutil.move(home, volume / 'backup')
        (volume / 'ballast').write_bytes(bytes(shutil.disk_usage(volume).free))
        try:
            yield
        finally:
            life.dir = shutil.move(life.dir, home)


@step(1.5)
def full_volume(life):
    """The backup's volume is full until --keep is lowered."""
    variant = life.in_turn(*EVENTS['full_volume'])
    for _ in range(6):
        add_chain(life)
    life.clock.advance(2 * HOUR_S)  # the longest pause does not count for --keep
    life.back_up(life.dir, '--keep', '300d')  # deletes what an earlier trim has left
    life.clock.advance(2 * HOUR_S)
    life.write()
    with on_full_volume(life):
        stored = life.place(life.dir).restorable
        said = life.ctl('backup --keep 300d', life.dir, at=[life.node], code=3).stderr
        expect('no space' in said or 'do not fit' in said, 'the full volume is not named')
        expect(life.place(life.dir).restorable == stored, 'a failed backup has changed moments')
        checks.check(life, life.dir)
        if variant == 'freed by a run':
            life.back_up(life.dir, '--keep', '1h')
        else:
            with life.following('--keep', '1h') as write_round:
                write_round()
    life.upload(life.dir)
    life.reached[variant] += 1
