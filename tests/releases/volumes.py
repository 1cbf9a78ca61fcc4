"""Volumes of the image that replaces Redis: after SAVE, a return to Redis, a move, a restore."""
import contextlib
import fcntl
import json
import os
import shutil

import contents
import launcher
import writes
from nodes import ENV, INTERRUPTED, PEER_PORT, WAIT_S, Cluster, interruptions, run, until

NET = 17
BEACON = '.concordkv.server1'
RESTORE = 'concordkv.restore'
NAMES = ('--dbfilename', 'shop.rdb', '--appendonly', 'yes', '--appendfilename', 'shop.aof',
         '--appenddirname', 'shop')
PASSWORD = 'sesame'
SECRETS = {'CONCORDKV_CLUSTER_SECRET': 's' * 32, 'CONCORDKV_PASSWORD': PASSWORD}
GROWN = 11, 12, 13
TLS_NAME = 'kv.invalid'


def place_of(directory):
    """The texts in the files of a volume that are true only where it was written."""
    return [str(directory), os.readlink('/proc/self/ns/net')]


def relocate(directory, place):
    for path in *directory.glob(f'*/{BEACON}'), *directory.glob('*/concordkv.cluster'):
        for old, new in zip(place, place_of(directory), strict=True):
            path.write_text(path.read_text().replace(old, new))


def make_certificate(directory):
    """Return the paths of a key and of its certificate, which is also the CA."""
    key, certificate = directory / 'tls.key', directory / 'tls.crt'
    run('openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', f'/CN={TLS_NAME}',
        '-addext', f'subjectAltName=DNS:{TLS_NAME}', '-keyout', key, '-out', certificate)
    return key, certificate


def ask_by_beacon(cluster, folder, *words):
    """Return the JSON of a concordctl that knows only the volume. A running server has the lock."""
    with open(cluster.dir / folder / BEACON) as beacon:
        fcntl.flock(beacon, fcntl.LOCK_EX)
        return json.loads(run(
            cluster.programs / 'concordctl', '--output', 'json', '--timeout', WAIT_S, *words,
            env=with_beacon(cluster, folder)).stdout)


@contextlib.contextmanager
def served(cluster, folder, *words, env=None):
    """Yield the launcher, and a client that has logged in."""
    with launcher.started(cluster, folder, *words, env={
            'CONCORDKV_PASSWORD_FILE': str(cluster.dir / 'password'), **(env or {})}) as server, \
            launcher.connect(server) as client:
        until(lambda: client('AUTH', PASSWORD) and client('DBSIZE') >= 0)
        yield server, client


def to_redis(cluster, folder):
    run(cluster.programs / 'concordkv-dropin', '--to-redis', cluster.dir / folder)


def joining(cluster):
    """The variable that docker-compose.grow.yml gives the service."""
    return {'CONCORDKV_JOIN': ','.join(f'{cluster.host(n)}:{PEER_PORT}' for n in GROWN)}


def start_grown(cluster, key, certificate):
    for n in GROWN:
        cluster.add_node(n, '--join', f'{cluster.host(2)}:{PEER_PORT}', '--tls-key-file', key,
                         '--tls-cert-file', certificate, '--tls-client-ca-file', certificate,
                         '--tls-client-login', 'no').start(env=ENV | SECRETS)
    for node in cluster.nodes:
        node.until_logged('node_started')


def fill(client):
    for name, size in writes.SIZES.items():
        writes.seed(client, name, size)
    writes.send(client, 'SET n 1; SET lease 1 EX 9000000000; COPY n n DB 3\n'
                'ACL SETUSER shop on >pw ~* +@read')
    return contents.read(client, writes.write_scripts(client, 'served:'))


def with_beacon(cluster, folder):
    return {'CONCORDCTL_VOLUME': str(cluster.dir / folder)}


def freeze_saved(cluster):
    with served(cluster, 'saved', *NAMES, env=with_beacon(cluster, 'saved')) as (_, client):
        expected = {'saved': fill(client), 'exported': contents.read_exported(client, '*')}
        client('SAVE')
        return {**expected, 'info': [name for name in client.info() if name.startswith('rdb_')]}


def freeze_returned(cluster):
    """Redis increments `n`. Return the contents before that."""
    with served(cluster, 'returned') as (_, client):
        fill(client)
        expected = {'returned': contents.read_exported(client, '*')}
    to_redis(cluster, 'returned')
    with cluster.redis('--dir', cluster.dir / 'returned') as (_, redis):
        assert redis('INCR', 'n') == 2
        redis('SAVE')
    return expected


def freeze_grown(cluster):
    """The service in `grown` has not restarted yet. `moved` is a gateway after a move by hand."""
    key, certificate = make_certificate(cluster.dir)
    tls = {'CACERT': certificate, 'CERT': certificate, 'KEY': key, 'TLS_NAME': TLS_NAME}
    tls = {f'CONCORDKV_{name}': str(value) for name, value in tls.items()}
    with served(cluster, 'grown') as (_, client):
        expected = fill(client)
    with launcher.started(cluster, 'grown', env={
            **SECRETS, 'CONCORDKV_LISTEN_PEER': f'{cluster.host(2)}:{PEER_PORT}',
            **joining(cluster),
            'CONCORDKV_TLS_KEY_FILE': key, 'CONCORDKV_TLS_CERT_FILE': certificate}) as service:
        service.until_logged('node_started')
        start_grown(cluster, key, certificate)
        done = run(cluster.programs / 'concordctl', '--output', 'json', 'grow', cluster.endpoints(),
                   '--endpoints', service.address, env=SECRETS | tls)
    record = (cluster.dir / 'grown/concordkv.cluster').read_text()
    assert all(f'{name}=' in record for name in tls), record
    (cluster.dir / 'moved/concordkv.moved').mkdir(parents=True)
    with served(cluster, 'moved', env={'CONCORDKV_ENDPOINTS': cluster.endpoints(), **tls,
                                       **with_beacon(cluster, 'moved')}):
        (cluster.dir / 'moved/concordkv.moved').rmdir()
    key.unlink()
    certificate.unlink()
    return {'grown': expected, 'report': json.loads(done.stdout)}


def freeze_restores(cluster, scratch):
    """A restore waits in `waiting`. In `replacing`, the next start was interrupted after it had
    renamed the old node."""
    backup, replacing = scratch / 'of-volume', cluster.dir / 'replacing'
    with served(cluster, 'waiting') as (server, client):
        restored = fill(client)
        run(cluster.programs / 'concordctl', 'backup', backup, '--endpoints', server.address,
            env=SECRETS)
        run(cluster.programs / 'concordkv-dropin', '--restore', backup, '--dir', server.dir)
        client('INCR', 'n')
        live = contents.read(client, list(restored['scripts']))
    for env in interruptions(scratch):
        shutil.copytree(server.dir, replacing)
        with launcher.started(cluster, replacing.name, env=env) as start:
            assert start.process.wait(WAIT_S) == INTERRUPTED, start.logged()
        if not (replacing / 'concordkv').exists():
            return {'restored': restored, 'live': live}
        shutil.rmtree(replacing)


def freeze(programs, top, scratch):
    with Cluster(programs, top / 'volumes', NET) as cluster:
        (cluster.dir / 'password').write_text(PASSWORD)
        expected = freeze_restores(cluster, scratch)
        expected |= freeze_saved(cluster) | freeze_returned(cluster) | freeze_grown(cluster)
    for name in ('saved/concordkv/rdb', 'saved/concordkv.names', f'saved/{BEACON}',
                 'returned/concordkv.returned', 'moved/concordkv.cluster', f'moved/{BEACON}',
                 f'waiting/{RESTORE}/ready', f'replacing/{RESTORE}/chosen'):
        assert (cluster.dir / name).exists(), f'{name} is missing'
    return {**expected, 'place': place_of(cluster.dir)}
