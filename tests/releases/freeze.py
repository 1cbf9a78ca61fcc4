#!/usr/bin/python3
"""Records what a release writes and offers. Arguments: SOURCE BUILD OUT.

scripts/freeze-release calls it."""
import datetime
import itertools
import json
import re
import shutil
import sys
import tarfile
import tempfile
import time
from pathlib import Path

import compression
import contents
import copies
import disputes
import histories
import launcher
import limits
import marks
import names
import salvages
import segments
import stamped
import successors
import volumes
import writes
from gateways import Link, gateway
from nodes import HERE, HTTP_PORT, Client, Cluster, inspect, run, state_hash, until

SOURCE, BUILD, OUT = (Path(word).resolve() for word in sys.argv[1:])
PROGRAMS = BUILD / 'bin'
CTL = PROGRAMS / 'concordctl'
LOCAL_PORT = 16001
TYPES = {'hash', 'list', 'set', 'zset', 'stream'}
EXPORTED = 'log:*:*'  # the collections
# The maps of node/store/store.h after the databases.
USERS, SETTINGS, SCRIPTS, TOKENS = range(16, 20)


def fill(client, compact):
    """Leave the same writes in a base, in deltas, and in the log after them.

    compact gets the scripts that are stored so far. Returns the scripts and the tokens."""
    scripts, tokens = [], {}

    def write(prefix, events):
        new_scripts, new_tokens = writes.write(client, prefix, events)
        scripts.extend(new_scripts)
        tokens.update(new_tokens)
        for closes_session in True, False:
            with gateway(PROGRAMS, client, closes_session) as caller:
                caller('INCR', f'{prefix}by-gateway')
        until(lambda: not client('EXISTS', f'{prefix}swept'))

    # A node takes no snapshot of its own while its log is smaller than its data. So large
    # values come first.
    writes.write_large(client, 'base:')
    writes.prepare_changes(client, 'base:', 3)  # these keys have no revision of their own
    write('base:', 'KEA')
    writes.send(client, writes.DATABASES, 'base:')
    writes.send(client, 'SWAPDB 0 9; SWAPDB 0 9')  # too much for a delta
    compact(scripts)
    writes.prepare_changes(client, 'delta:', 2)
    write('delta:', 'Elsh')
    writes.change(client, 'base:', 1)
    compact(scripts)
    writes.change(client, 'base:', 2)
    writes.change(client, 'delta:', 1)
    compact(scripts)
    client('SETRANGE', 'log:padding', 8000000, 'x')
    writes.write_large(client, 'log:')
    write('log:', 'Kgxzt')
    writes.change(client, 'base:', 3)
    writes.change(client, 'delta:', 2)
    writes.send(client, writes.DATABASES + 'DEL Kpadding', 'log:')
    return scripts, tokens


def check_chain(directory):
    """The base and the deltas must each hold every kind of record."""
    chain = inspect(CTL, 'snapshot', directory, '--entries')
    base = [r for r in chain['entries'] if Path(r['file']).name.startswith('base-')]
    deltas = [r for r in chain['entries'] if Path(r['file']).name.startswith('delta-')]
    assert len(chain['files']) >= 3, f'{directory} lacks two deltas: {chain["files"]}'
    for records in base, deltas:
        keys = [r for r in records if r['kind'] == 'key']
        for is_large, types in (False, TYPES - {'stream'}), (True, TYPES):  # never packed
            found = [r for r in keys if 'collection' in r and ('id' in r) == is_large]
            assert {r['collection'] for r in found} == types
            assert any(r['expire_at_ms'] for r in found) and any('revision' in r for r in found)
        assert {r['db'] for r in keys} >= {0, 2, 15, USERS, SETTINGS, SCRIPTS, TOKENS}
    tombstones = [r for r in deltas if r['kind'] == 'tombstone']
    assert {0, USERS} <= {r['db'] for r in tombstones}
    assert any(r.get('place') == '' for r in tombstones), 'no collection was deleted'
    old = {r['id']: r['collection'] for r in base if 'collection' in r and 'id' in r}
    for kind in 'key', 'tombstone':
        assert TYPES <= {old.get(r['id']) for r in deltas if r['kind'] == kind and
                         (r.get('place') or r.get('place_base64'))}


def check_log(directory, wanted):
    """The log after the snapshots must hold these commands, and every kind of entry."""
    entries = writes.entries_after_snapshot(CTL, directory)
    missing = wanted - writes.of_entries(entries)
    assert not missing, f'the log of {directory} lacks {sorted(missing)}: add them to writes.py'
    for field in 'sweep', 'watched', 'effects', 'resp3', 'db', 'session_change':
        assert any(entry.get(field) for entry in entries), f'no entry has {field}'


def freeze_local(top):
    local = '--dir', top / 'local'
    endpoint = '--endpoints', f'127.0.0.1:{LOCAL_PORT}'
    run(CTL, 'local', 'up', *local, '--nodes', 1, '--port', LOCAL_PORT,
        '--peer-port', LOCAL_PORT + 1, '--', '--segment-bytes', '1m',
        '--users-need-password', 'no')
    try:
        with Client('127.0.0.1', LOCAL_PORT) as client:
            scripts, tokens = fill(client, lambda _: run(CTL, 'compact', *endpoint))
            found = {'local': contents.read(client, scripts), 'tokens': tokens,
                     'exported': contents.read_exported(client, EXPORTED),
                     'soon': contents.read_soon(client), 'time': int(time.time()),
                     'revision': client('REVISION'), 'writes': sorted(writes.of_table(client))}
        run(CTL, 'export', top / 'export.jsonl', '--match', 'log:?', *endpoint)
        run(CTL, 'export', top / 'collections.jsonl', '--match', EXPORTED, *endpoint)
    finally:
        run(CTL, 'local', 'down', *local)
    conf = top / 'local/cluster.conf'
    conf.write_text(conf.read_text().replace(str(PROGRAMS), '/usr/bin'))
    return found


def catch_up(cluster):
    with cluster.client(2) as client:
        client('GET', 'first')  # a read waits for all earlier writes


def put_back(cluster):
    """A client leaves while its pop is not committed, so the node logs the reverse."""
    def has_logged(name):
        log = run(CTL, 'inspect', 'log', cluster.dir / '1', '--entries', check=False).stdout
        return f'{name} "returned"' in log

    with cluster.client(1) as client:
        client('RPUSH', 'returned', 'a', 'b')
    cluster.running[2].freeze()
    with cluster.client(1) as client:
        client.send(['BLPOP', 'returned', 0])
        until(lambda: has_logged('BLPOP'))
    with cluster.client(1) as client:
        until(lambda: b'cmd=blpop' not in client('CLIENT', 'LIST'))
    cluster.running[2].resume()
    until(lambda: has_logged('LPUSH'))


def follow(cluster, client, directory, scripts):
    """Add a log to a backup. Returns the contents at two times, of which one is its end."""
    def is_stored(moment):
        time.sleep(0.2)  # the first backup needs the lock
        listed = run(CTL, '--output', 'json', 'verify', directory, check=False).stdout
        return any(datetime.datetime.fromisoformat(part['last_time']) > moment
                   for part in json.loads(listed or '{}').get('ranges', [])
                   if part['last_time'] != 'unknown')

    def store():
        found = contents.read(client, scripts)
        moment = datetime.datetime.now(datetime.timezone.utc)
        until(lambda: is_stored(moment))
        return {moment.isoformat(timespec='milliseconds'): found}

    with cluster.ctl_running('backup', directory, '--follow', '--every', '100ms', '--quiet'), \
            gateway(PROGRAMS, client) as caller:
        store()
        scripts = scripts + writes.write(caller, 'followed:', 'KEA')[0]
        writes.prepare_changes(client, 'followed:', 1)
        moments = store()
        writes.change(client, 'followed:', 1)
        return moments | store()


def freeze_three(top):
    """Node 3 lacks the snapshots and the log after them; the others are killed."""
    states = {}

    def back_up(scripts):
        found = contents.read(client, scripts)
        catch_up(cluster)
        cluster.ctl('compact')
        cluster.ctl('backup', top / 'backup')
        listed = json.loads(run(CTL, '--output', 'json', 'verify', top / 'backup').stdout)
        states[max(state['index'] for state in listed['states'])] = found

    with Cluster(PROGRAMS, top / 'three', 1) as cluster:
        for n in cluster.numbers:
            cluster.start(n, '--election-timeout-ms', '5000')
        cluster.wait_healthy()
        cluster.ctl('leader', 'transfer', 1)
        cluster.ctl('put', 'first', 1)
        cluster.wait_healthy()
        cluster.stop(3)
        with cluster.client(1) as client:
            scripts, _ = fill(client, back_up)
            put_back(cluster)
            found = contents.read(client, scripts)
            catch_up(cluster)
            # The last backup takes a snapshot, which replaces the log.
            shutil.copytree(top / 'three', top / 'killed', ignore=shutil.ignore_patterns('LOCK'))
            back_up(scripts)
            moments = follow(cluster, client, top / 'backup', scripts)
    shutil.rmtree(top / 'three')
    (top / 'killed').rename(top / 'three')
    return {'three': found, 'backup': states, 'moments': moments,
            'backup_fields': sorted(names.of_backup_log(CTL, top / 'backup'))}


def freeze_limits(top):
    """The log flushes what the snapshot holds, and then reaches the limits."""
    with Cluster(PROGRAMS, top / 'limits', 5, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            writes.seed(client, 'flushed:', writes.SIZES['tree:'])
            scripts = writes.write_scripts(client, 'flushed:')
            cluster.ctl('compact')
            shutil.copytree(top / 'limits/1/snapshots', top / 'snapshots')
            client('CONFIG', 'SET', 'trailing-entries', 1000000)
            writes.send(client, writes.FLUSHES + '; REVISION')
            limits.reach(client)
            found = contents.read(client, scripts)
    # The node takes snapshots after such work. Without them, a later release applies the entries.
    shutil.rmtree(top / 'limits/1/snapshots')
    (top / 'snapshots').rename(top / 'limits/1/snapshots')
    return found


def freeze_stamped(top):
    """The node's snapshots are deleted, so a later release computes each stored reply again."""
    replies = {}
    with Cluster(PROGRAMS, top / 'stamped', 7, n_nodes=1, segment='20m') as cluster:
        cluster.start(1, '--log-retention-s=3600')
        cluster.wait_healthy()
        for session, (protocol, wraps) in enumerate(itertools.product((2, 3), (False, True)), 1):
            with cluster.client(1) as node:
                link = Link(node, session)
                stamped.write(link.open(), SOURCE, protocol, wraps)
                replies[session] = {slot: (link.requests[slot], reply.decode('latin1'))
                                    for slot, reply in link.resume(2).items()}
        with cluster.client(1) as client, gateway(PROGRAMS, client) as caller:
            writes.write(caller, 'gateway:', 'KEA')
            wanted = stamped.of_table(client)
    shutil.rmtree(top / 'stamped/1/snapshots')
    (top / 'stamped/1/snapshots').mkdir()
    missing = wanted - stamped.of_entries(writes.entries_after_snapshot(CTL, top / 'stamped/1'))
    assert not missing, f'no stamped entry has {sorted(missing)}: add them to stamped.py'
    return {'replies': replies, 'time': int(time.time())}


def freeze_move(top):
    """The node and `import --follow` are killed; the file of Redis has the same position."""
    def catch_up_with_source():
        offset = source.info()['master_repl_offset'].encode()
        until(lambda: dict(contents.pairs(client('IMPORT')))[b'position'].split()[1:2] == [offset])

    with Cluster(PROGRAMS, top / 'move', 8, n_nodes=1) as cluster, cluster.redis() as (url, source):
        cluster.start(1)
        cluster.wait_healthy()
        writes.seed(source, 'copied:', writes.SIZES['tree:'])
        with cluster.client(1) as client, cluster.ctl_running('import', url, '--follow', '--quiet'):
            catch_up_with_source()
            cluster.ctl('compact')
            writes.seed(source, 'followed:', writes.SIZES['small:'])
            writes.send(source, 'INCR n; SPOP copied:set; EXPIRE copied:hash 9000000000')
            catch_up_with_source()
            source('SAVE')
            return {'state': contents.read_move(client),
                    'keys': contents.read_exported(client, '*')}


def check_files(top, expected):
    """Check that the files hold what README.md says, and return their state hashes."""
    # A later REVISION is a read.
    only_in_limits = {'FLUSHALL', 'SCRIPT|FLUSH', 'IMPORT', 'REVISION'}
    filled = 'local/node-1/data', 'three/1', 'three/2'
    for name in filled:
        check_chain(top / name)
        check_log(top / name, set(expected['writes']) - only_in_limits)
    check_chain(next(top.glob('backup/history-*/chain-0001')))
    assert any(top.glob('backup/MANIFEST/format-*'))
    # These commands precede the entries at the limits, so no snapshot covers those either.
    assert only_in_limits <= writes.of_entries(writes.entries_after_snapshot(CTL, top / 'limits/1'))
    return {name: state_hash(CTL, top / name)
            for name in (*filled, 'limits/1', 'stamped/1', 'move/1', 'rewound/1',
                         'disputed/1', 'restored/1', 'compressed/1', 'segments/1',
                         'salvage/done/1', 'joined/done/1', 'marks/salvaged/1',
                         'volumes/saved/concordkv')}


def freeze_replaced(top):
    with Cluster(PROGRAMS, top / 'replaced', 2) as cluster:
        for n in cluster.numbers:
            cluster.start(n)
        cluster.wait_healthy()
        cluster.ctl('put', 'before', 1)
        cluster.wait_healthy()
        cluster.stop(2)
        shutil.rmtree(cluster.dir / '2')
        cluster.start(2)
        cluster.ctl('member', 'replace', 2)
        cluster.ctl('put', 'after', 1)
        cluster.wait_healthy()
        with cluster.client(2) as client:
            return {'contents': client.contents(), 'id': client.info()['node_id']}


def freeze_embedded(top, scratch):
    program = scratch / 'embedded'
    run('cc', '-I', SOURCE / 'persist', '-o', program, HERE / 'embedded.c',
        BUILD / 'persist/libconcordkv-persist.so.0', f'-Wl,-rpath,{BUILD}/persist')
    found = {}
    for name, verb in ('embedded', 'write'), ('embedded-compressed', 'compress'):
        run(program, verb, top / name)
        segments = compression.list_segments(CTL, top / name)
        assert any(s['compressed_frames'] for s in segments) == (verb == 'compress'), segments
        found[name] = run(program, 'read', top / name).stdout.splitlines()
    run(program, 'batch', top / 'embedded-batches')
    found['embedded-batches'] = run(program, 'bytes', top / 'embedded-batches').stdout.splitlines()
    return found


def freeze_data(scratch):
    top = scratch / 'data'
    top.mkdir()
    expected = {**freeze_local(top), **freeze_three(top), 'limits': freeze_limits(top),
                'stamped': freeze_stamped(top), 'move': freeze_move(top),
                'histories': histories.freeze(PROGRAMS, top, scratch),
                'disputes': disputes.freeze(PROGRAMS, top, scratch),
                'replaced': freeze_replaced(top), **freeze_embedded(top, scratch),
                'compressed': compression.freeze(PROGRAMS, top),
                'launcher': launcher.freeze(PROGRAMS, top),
                'copy': copies.freeze(PROGRAMS, top, scratch),
                'family': copies.freeze_family(PROGRAMS, top, scratch),
                'segments': segments.freeze(PROGRAMS, top, scratch),
                'salvage': salvages.freeze(PROGRAMS, top, scratch),
                'joined': salvages.freeze_joined(PROGRAMS, top, scratch),
                'partial': salvages.freeze_partial(PROGRAMS, top, scratch),
                'successors': successors.freeze(PROGRAMS, top, scratch),
                'marks': marks.freeze(PROGRAMS, top, scratch),
                'volumes': volumes.freeze(PROGRAMS, top, scratch)}
    expected['hashes'] = check_files(top, expected)
    (top / 'expected.json').write_text(json.dumps(expected, indent=1))

    def keep(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, '', ''
        return None if member.isfile() and re.search(r'(\blog|/pid)$', member.name) else member
    with tarfile.open(OUT / 'data.tar.xz', 'w:xz', preset=9) as archive:
        for path in sorted(top.iterdir()):
            archive.add(path, path.name, filter=keep)


def list_verbs():
    text = run(CTL, '--help').stdout
    return re.findall(r'^  ([a-z][a-z-]*(?: [a-z]+)?)  +\w', text, re.M)


def list_options(verb):
    """With a valid value. Only the general help has the options for logins."""
    flags = names.flags_in_help(CTL, *verb.split())
    found = set()
    for flag, value in flags + (names.flags_in_help(CTL) if verb == 'get' else []):
        choices = re.fullmatch(r'[a-z|]+', value)
        samples = value.split('|') if choices else [{'': '', 'BYTES': '1024'}.get(value, '1')]
        found |= {f'option {verb} {flag} {sample}'.strip() for sample in samples
                  if flag not in ('--help', '--version') and sample != 'table'}
    return found


def list_gateway_flags():
    """With the name of the value."""
    return {f'gateway-flag {flag[2:]} {value}'.strip()
            for flag, value in names.flags_in_help(PROGRAMS / 'concordkv-gateway')
            if flag not in ('--help', '--version')}


def list_c_expressions():
    text = re.sub(r'/\*.*?\*/', '', (SOURCE / 'persist/kv_persist.h').read_text(), flags=re.S)
    found = set(re.findall(r'\b(?:WAL|INCREMENTAL|PERSIST|SNAPSHOT)_[A-Z_]+\b', text))
    for body, name in re.findall(r'typedef struct \{(.*?)\} (\w+);', text, re.S):
        found.add(f'sizeof({name})')
        found |= {f'offsetof({name},{field})'
                  for field in re.findall(r'(\w+)(?:\[\w+\])?[;,]', body)}
    return found


def freeze_names(scratch, verbs):
    flags = [flag[2:] for flag, _ in names.flags_in_help(PROGRAMS / 'concordkv')]
    http = 'listen-http' in flags
    found = {f'verb {verb}' for verb in verbs}.union(
        *map(list_options, verbs), list_gateway_flags(),
        names.of_benchmarks([PROGRAMS / 'concordkv-bench', PROGRAMS / 'concordkv-check']),
        names.of_symbols(BUILD), names.of_header(SOURCE, list_c_expressions()))
    with Cluster(PROGRAMS, scratch / 'names', 3) as cluster:
        for n in cluster.numbers:
            cluster.start(n, *[f'--listen-http={cluster.host(n)}:{HTTP_PORT}'] * http)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            options = {flag: client('CONFIG', 'GET', flag)[1].decode()
                       for flag in set(flags) - {'help', 'version'}} | {'data-dir': 'data'}
        found |= {f'flag {flag}={value}' for flag, value in options.items()}
        found |= names.of_nodes(cluster, http) | names.of_gateway(cluster)
        found |= names.of_json(cluster, verbs)
    with Cluster(PROGRAMS, scratch / 'launcher', launcher.NET) as cluster:
        directives = launcher.list_directives(SOURCE, cluster, options)
        # The launcher does not list those that it ignores with a warning.
        directives |= {line for path in HERE.glob('*/names.txt')
                       for line in path.read_text().splitlines() if line.startswith('directive ')}
        launcher.check_directives(cluster, directives)
    found |= directives | launcher.list_variables(SOURCE) | launcher.list_image_variables(SOURCE)
    (OUT / 'names.txt').write_text(''.join(f'{line}\n' for line in sorted(found)))


OUT.mkdir()
with tempfile.TemporaryDirectory() as directory:
    freeze_names(Path(directory), list_verbs())
    freeze_data(Path(directory))
