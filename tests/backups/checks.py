"""Compare restores, verify and the listing with the model. A restore is judged by its keys."""
import json

from life import STEP_S
from testbed import expect


def judge(life, place, result, wanted, is_stored, at_least, must_warn=True):
    """A stored moment must be restored exactly. For any other, a refusal is valid, and so is a
    warning with an earlier moment, unless that is before one of `at_least`."""
    keys, messages = result
    messages = messages.replace('warning: another cluster has that index', '')  # excuses nothing
    if keys is None and place.hides() and 'give --history' in messages:
        return
    if keys == wanted.keys:
        life.reached['exact restore'] += 1
        return
    found = [m for m in life.moments if m.keys == keys]
    got = 'a refusal' if keys is None else found[0] if found else f'{keys}, which never existed'
    expect(not is_stored, f'{wanted} is stored, but the restore gave {got}')
    if keys is not None:
        first = max((m.number for m in at_least if m.number <= wanted.number), default=0)
        expect(any(first <= m.number < wanted.number for m in found),
               f'the restore gave {got} for {wanted}, although moment {first} is stored')
        expect('warning' in messages or not must_warn,
               f'the restore gave {got} for {wanted}, without a warning')
        life.reached['earlier state'] += 1


def check_newest(life, place, source):
    wanted, result = place.max_index_in_names(), life.restore(source)
    own = place.of(wanted.cluster)
    may_refuse = any(h.lacks_end or h.last_unlisted > wanted.index for h in own)
    judge(life, place, result, wanted, wanted in place.restorable and not may_refuse,
          place.restorable)
    life.reached['later writes in an older folder'] += (
        result[0] is not None and own[-1].max_index_in_names < wanted.index)
    return result[0]


def check_index(life, place, source):
    """An index belongs to the newest cluster."""
    cluster = place.max_index_in_names().cluster
    wanted = life.rng.choice([m for m in life.moments if m.cluster == cluster])
    keys, messages = result = life.restore(source, '--at', wanted.index)
    is_stored = any(wanted.index in h.indexes for h in place.of(cluster))
    if not is_stored and 'may have writes' in messages and any(
            m.keys == keys and m.cluster < cluster and m.index <= wanted.index and
            life.id_of[m.cluster] == life.id_of[cluster] for m in life.moments):
        return  # only the writes before a rollback get that near
    # Without a log, an index means the last state at or before it.
    judge(life, place, result, wanted, is_stored,
          [m for m in life.moments if m.cluster == cluster and
           any(m.index in h.states for h in place.of(cluster))],
          must_warn=all(h.entries for h in place.of(cluster)))


def check_time(life, place, source):
    wanted = life.rng.choice(life.moments)
    is_late = wanted.next and life.rng.random() < 0.5
    time = wanted.next.time - STEP_S / 2 if is_late else wanted.time + STEP_S / 2
    life.note(f'# the time of {wanted}')
    is_known = place.shows_cluster(wanted.cluster, time - 1)
    must_warn = is_known and not place.has_forgotten(wanted)
    judge(life, place, life.restore(source, '--at', f'@{time:.0f}'), wanted,
          is_known and place.has_period(wanted),
          [m for m in life.moments if is_known and m.cluster == wanted.cluster and
           any(m.index in h.states for h in place.of(m.cluster))], must_warn)


def verify(life, place, *words):
    done = life.ctl('verify -o json', place.path, *words, code=None)
    expect(done.returncode in (0, 3), f'verify exited with {done.returncode}')
    life.reached['verify passes' if done.returncode == 0 else 'verify fails'] += 1
    return done.returncode == 0, json.loads(done.stdout) | {'messages': done.stderr}


def check_verify(life, place, newest):
    """`newest` has the keys that a restore gave."""
    last, (passes, report) = place.max_index_in_names(), verify(life, place)
    expect(not passes or newest == last.keys, 'verify passes, but the last write is lost')
    expect(report['restorable'] == (newest is not None), 'verify and restore disagree')
    history, = (h for h in place.histories if h.path.name == report['history'])
    expect(passes or life.spoiled or history.is_damaged or history.has_gap or not history.states,
           'verify rejects a complete backup')
    expect(not passes or not history.has_damaged_data, 'verify misses a damaged file')
    if last in place.restorable:
        passes, _ = verify(life, place, '--since', 'now')
        expect(passes or history.is_damaged, 'verify --since now fails for a stored last write')
        life.reached['gap outside the period'] += passes and history.has_gap

    since = life.rng.choice([m for m in life.moments if m.cluster == last.cluster])
    if since.index > history.max_index_in_names or not history.entries:
        return
    passes, report = verify(life, place, '--partial', '--since', f'@{since.time + STEP_S / 2:.0f}')
    expect(not passes or history.is_damaged or 'does not reach back' in report['messages'] or
           since.is_among(range(min(history.indexes), history.max_index_in_names + 1)),
           f'verify passes without a warning, although it begins after {since}')
    period = set(range(since.index, history.max_index_in_names + 1))
    if period <= history.indexes and period - {since.index} <= history.entries:
        expect(passes or history.is_damaged, f'verify fails, although all from {since} is stored')
        life.reached['gap outside the period'] += passes and history.has_gap
    lost = {i for i in period if min(history.indexes & history.entries, default=i) < i <
            max(history.entries) and not any(i in h.indexes for h in place.of(last.cluster))}
    expect(not passes or not lost or history.is_damaged,
           f'verify passes from {since} on, although the indexes {lost} are lost')


def check_age(life, path):
    """The backup lacks the last write, which is STEP_S old."""
    done = life.ctl('verify --max-age', f'{STEP_S // 2}s', path, at=[life.node], code=None)
    expect(done.returncode == 3, 'verify --max-age passes although an older write is missing')


def check_listing(life, place, source):
    """The listing reads no data, so it can miss damage within a file."""
    report = json.loads(life.ctl('inspect backup -o json', source, code=None).stdout)
    ids = {h['name']: h['cluster_id'] for h in report['histories']}
    for history in place.histories:
        name, listed = history.path.name, set()
        for period in (p for p in report['periods'] if p['history'] == name):
            indexes = set(range(period['first_index'], period['last_index'] + 1))
            if period['kind'] == 'states':
                indexes = indexes & history.states | {min(indexes), max(indexes)}
            listed |= indexes if period['kind'] != 'gap' else set()
        expect(listed >= history.indexes, f'{name} also restores {history.indexes - listed}')
        expect(listed <= history.indexes or history.has_damaged_file,
               f'{name} cannot restore {listed - history.indexes}')
        expect(all((ids[name] == ids[h.path.name]) ==
                   (life.id_of[history.cluster] == life.id_of[h.cluster])
                   for h in place.histories if h.states and history.states), 'a wrong cluster')


def check(life, path):
    place = life.place(path)
    if not place.histories:
        return
    downloads = life.rng.random() < 0.1  # rarely, because each start of rclone takes long
    check_verify(life, place, check_newest(life, place, path))
    for function in check_index, check_time, check_time, check_listing:
        function(life, place, path)
    if downloads:
        life.reached['download'] += 1
        function = life.rng.choice([check_newest, check_index, check_time, check_listing])
        function(life, place, f':local:{path}')
