#!/usr/bin/python3
"""Records what a release writes and offers. Arguments: SOURCE BUILD OUT.

scripts/freeze-release calls it."""
import json
import re
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

import names
from nodes import HERE, HTTP_PORT, Client, Cluster, Refused, run

SOURCE, BUILD, OUT = (Path(word).resolve() for word in sys.argv[1:])
PROGRAMS = BUILD / 'bin'
CTL = PROGRAMS / 'concordctl'
MIB = 1024 * 1024
LOCAL_PORT = 16001
# A command that the release refuses or lacks is a case too. K is a new prefix.
WRITES = '''
SET Ka 1; SET Ka 2 NX; SET Ka 3 XX GET; SET Ka 4 IFEQ 3; SETNX Kb b; GETSET Kb c
MSET Kc 1 Kd 2 Ke 3; MSETNX Kc 9 Kf 9; DEL Kd; UNLINK Kx; GETDEL Ke; APPEND Kb tail
SETRANGE Kg 5 gap; INCR Kc; DECR Kh; INCRBY Kc 40; DECRBY Kc 2; INCR Kb
INCRBYFLOAT Ki 0.1; INCRBYFLOAT Ki 1e-17; INCRBYFLOAT Kj 1e30; INCRBYFLOAT Kj 0x1p3
SET Kk v EX 9000000000; SET Kk w KEEPTTL; SETEX Kl 9000000000 v; PSETEX Km 9000000000000 v
PERSIST Km; EXPIRE Ka 9000000000 NX; PEXPIRE Ka 1 GT; EXPIREAT Kb 9000000000
SET Kn v; PEXPIREAT Kn 1; SET Ko v PXAT 1; GETEX Kg EXAT 9000000000; RENAME Kk Kp
RENAMENX Kp Ka; COPY Kp Kq; COPY Ka Kq REPLACE; COPY Ka Ka
MULTI; INCR Kr; INCR Kb; SET Ks 1 BAD; GET Kr; MSET Kt 1 Ku 2; EXEC
SETBIT Kv 100 1; BITFIELD Kw SET u8 3 200 INCRBY i5 20 7; BITOP XOR Ky Kv Kw
DELIFEQ Kt 1; DELEX Ku IFNE 2; COPY Ka Ka DB 3; MOVE Kq 4; SWAPDB 3 5
ACL SETUSER Kuser on >secret ~K* +@read
'''


def attempt(client, *words):
    try:
        client(*words)
    except Refused:
        pass


def write(client, prefix, largest):
    for command in re.split(r'[;\n]', WRITES.strip()):
        attempt(client, *re.sub(r'\bK(?!EEP)', prefix, command).split())
    client('SET', prefix.encode() + b'\0\xff\r\n', bytes(range(256)))
    # Values above 16 KiB are hashed in another way since release 0.2.
    client('SET', f'{prefix}watched', b'w' * 20000)
    for command in f'WATCH {prefix}watched', 'MULTI', f'SET {prefix}held yes', 'EXEC':
        client(*command.split())
    client('SET', f'{prefix}large', 'old')
    client('SET', f'{prefix}large', b'x' * (largest - 1))
    for key in 'appended', 'refused':
        attempt(client, 'APPEND', f'{prefix}large', key[0])
    client('SETRANGE', f'{prefix}large', largest - 9, 'range')
    client('EXPIRE', f'{prefix}large', 9000000000)


def fill(client, compact, largest):
    """Leave the same writes in the snapshot and in the log after it."""
    largest = min(largest, int(client('CONFIG', 'GET', 'proto-max-bulk-len')[1]))
    client('SET', 'flushed', 1)
    client('FLUSHALL')
    write(client, 'snapshot:', largest)
    compact()
    client('DEL', 'snapshot:c')
    compact()
    write(client, 'log:', largest)
    return client.contents()


def freeze_local(top):
    local = '--dir', top / 'local'
    run(CTL, 'local', 'up', *local, '--nodes', 1, '--port', LOCAL_PORT,
        '--peer-port', LOCAL_PORT + 1, '--', '--segment-bytes', '1m')
    try:
        with Client('127.0.0.1', LOCAL_PORT) as client:
            contents = fill(client, lambda: client('CONCORDKV', 'COMPACT'), 9 * MIB)
        run(CTL, 'export', top / 'export.jsonl', '--match', 'log:?',
            '--endpoints', f'127.0.0.1:{LOCAL_PORT}')
    finally:
        run(CTL, 'local', 'down', *local)
    conf = top / 'local/cluster.conf'
    conf.write_text(conf.read_text().replace(str(PROGRAMS), '/usr/bin'))
    return contents


def freeze_three(top, verbs):
    """Node 3 lacks a snapshot and the log after it; the others are killed."""
    with Cluster(PROGRAMS, top / 'three', 1) as cluster:
        for n in cluster.numbers:
            # With its usual heartbeats, release 0.1 does not get 64 MiB through.
            cluster.start(n, '--election-timeout-ms', '5000',
                          env={'CONCORDKV_HEARTBEAT_MS': '1500'})
        cluster.wait_healthy()
        cluster.ctl('leader', 'transfer', 1)
        cluster.ctl('put', 'first', 1)
        cluster.wait_healthy()
        cluster.stop(3)
        with cluster.client(1) as client:
            contents = fill(client, lambda: cluster.ctl('compact'), 64 * MIB)
        if 'backup' in verbs:
            shutil.copytree(top / 'three', top / 'killed', ignore=shutil.ignore_patterns('LOCK'))
            cluster.ctl('backup', top / 'backup')
    if 'backup' in verbs:  # a backup may take a snapshot
        shutil.rmtree(top / 'three')
        (top / 'killed').rename(top / 'three')
    return contents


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
    run(program, 'write', top / 'embedded')
    return run(program, 'read', top / 'embedded').stdout.splitlines()


def freeze_data(scratch, verbs):
    top = scratch / 'data'
    top.mkdir()
    expected = {'local': freeze_local(top), 'three': freeze_three(top, verbs),
                'embedded': freeze_embedded(top, scratch)}
    if 'member replace' in verbs:
        expected['replaced'] = freeze_replaced(top)
    (top / 'expected.json').write_text(json.dumps(expected, indent=1))

    def keep(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, '', ''
        return None if member.isfile() and re.search(r'(\blog|/pid)$', member.name) else member
    with tarfile.open(OUT / 'data.tar.xz', 'w:xz') as archive:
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
        *map(list_options, verbs), names.of_benchmarks(PROGRAMS.glob('concordkv-*')),
        names.of_symbols(BUILD), names.of_header(SOURCE, list_c_expressions()))
    with Cluster(PROGRAMS, scratch / 'names', 3) as cluster:
        for n in cluster.numbers:
            cluster.start(n, *[f'--listen-http={cluster.host(n)}:{HTTP_PORT}'] * http)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            for flag in set(flags) - {'help', 'version'}:
                value = client('CONFIG', 'GET', flag)[1].decode()
                found.add(f'flag {flag}={"data" if flag == "data-dir" else value}')
        found |= names.of_nodes(cluster, http) | names.of_json(cluster, verbs)
    (OUT / 'names.txt').write_text(''.join(f'{line}\n' for line in sorted(found)))


OUT.mkdir()
with tempfile.TemporaryDirectory() as directory:
    freeze_names(Path(directory), list_verbs())
    freeze_data(Path(directory), list_verbs())
