"""One node that logs batches and a rewind of its clock, and a bucket with two of its backups."""
import contextlib
import datetime
import shlex
import shutil
import time

import contents
import writes
from gateways import gateway
from nodes import Cluster, WAIT_S, clock_at, inspect, until

HOUR_S = 3600
NET = 9
# With a script, the leader logs the effects of a batch instead of its commands.
SCRIPTED = '''
INCR Kn; GET Kn; EVAL "return redis.call('incrby', KEYS[1], 5)" 1 Kn; MULTI; INCR Kn; GET Kn; EXEC
EVAL "redis.call('set', KEYS[1], redis.call('time')[2]) error('kept')" 1 Ktime; INCR Kn
'''
MISTAKE = 'SET order:1 a; SET order:2 b; DEL order:1 order:2; SET order:3 c'


def send_pipelines(client, lines, prefix=''):
    """Send each line as a pipeline. A read at its start lets the gateway form a batch."""
    for line in lines.strip().splitlines():
        requests = [shlex.split(writes.PREFIX.sub(prefix, command).strip(' !'))
                    for command in ['EXISTS Ka', *line.split(';')]]
        client.send(*requests)
        for _ in requests:
            client.receive()


def write_batches(programs, client, prefix):
    with gateway(programs, client, closes_session=True) as caller:
        caller('REVISION')
        send_pipelines(caller, writes.STRINGS, prefix)
        send_pipelines(caller, SCRIPTED, prefix)
        for name, size in writes.SIZES.items():
            writes.seed(caller, prefix + name, size)
            send_pipelines(caller, writes.COLLECTIONS, prefix + name)


@contextlib.contextmanager
def followed(cluster, directory, hours_ahead):
    """Run the node and its backup with a shifted clock.

    Yield a client, and a function that waits for the backup and returns a time that it covers."""
    def store():
        moment = time.time() + hours_ahead * HOUR_S
        until(lambda: int(client.info()['last_log_backup_time']) > moment + 1)
        return datetime.datetime.fromtimestamp(moment, datetime.timezone.utc).isoformat(
            timespec='milliseconds')

    env = clock_at(int(time.time()) + hours_ahead * HOUR_S, directory.parent)
    cluster.start(1, env=env)
    cluster.wait_healthy()
    with cluster.client(1) as client, cluster.ctl_running(
            'backup', directory, '--follow', '--every', '100ms', '--quiet', env=env) as backup:
        client('CONFIG', 'SET', 'trailing-entries', 1000000)
        store()
        yield client, store
        backup.terminate()
        backup.wait(WAIT_S)
    cluster.stop(1, kill=True)


def write_first_history(cluster, directory):
    """Its first rounds are two hours old, so they are packed."""
    with followed(cluster, directory, -2) as (client, store):
        scripts = writes.write_scripts(client, 'packed:')
        write_batches(cluster.programs, client, 'packed:')
        store()
        packed = {'contents': contents.read(client, scripts), 'options': ['--at', store()]}
        client('SET', 'later', 1)
        store()
    with followed(cluster, directory, 0) as (client, store):
        with gateway(cluster.programs, client, closes_session=True) as caller:
            writes.send(caller, 'SET order:1 a; SET order:2 b')
            before_mistake = contents.read(client, scripts)
            writes.send(caller, 'UNLINK order:1 order:2')
            send_pipelines(caller, MISTAKE)
        store()
        cluster.ctl('backup', directory)
        last = contents.read(client, scripts)
    assert any(directory.glob('history-*/log/*/*.pack.lz4')), 'nothing is packed'
    history = '--history', next(directory.glob('history-*')).name
    position = inspect(cluster.programs / 'concordctl', 'log', directory,
                       '--command', 'del')['entries'][-1]['position']
    assert position.endswith('/4'), position
    within_batch = *history, '--at', position[:-1] + '3'
    return scripts, [packed, {'contents': last, 'options': history},
                     {'contents': before_mistake, 'options': within_batch}]


def write_second_history(cluster, directory, scripts):
    """The node's clock is ahead for a while, so a key and a field expire early."""
    def restart(env=None):
        cluster.stop(1, kill=True)
        cluster.start(1, env=env)
        cluster.wait_healthy()
        return cluster.client(1)

    with followed(cluster, directory, 0) as (client, store):
        writes.send(client, f'SET early 1 EX {HOUR_S}; HSET fields early 1 kept 2\n'
                    f'HEXPIRE fields {HOUR_S} FIELDS 1 early')
        with restart(clock_at(int(time.time()) + 8 * HOUR_S, directory.parent)) as ahead:
            writes.send(ahead, 'XADD events * when ahead; SET ahead 1 EX 9000000000')
        with restart() as corrected:
            until(lambda: 'clock_rewound' in cluster.log(1))
            writes.send(corrected, 'XADD events * when after; SET after 1 EX 9000000000')
            assert not corrected('EXISTS', 'early') and corrected('HKEYS', 'fields') == [b'kept']
            write_batches(cluster.programs, corrected, 'rewound:')
            time.sleep(0.1)  # for the fields that live 1 ms
            return contents.read(corrected, scripts)


def freeze(programs, top, scratch):
    with Cluster(programs, top / 'rewound', NET, n_nodes=1, segment='4m') as cluster:
        scripts, restores = write_first_history(cluster, scratch / 'first')
        last = write_second_history(cluster, scratch / 'second', scripts)
    for name in 'first', 'second':
        shutil.copytree(scratch / name, top / 'bucket', dirs_exist_ok=True)
    assert len(list(top.glob('bucket/history-*'))) == 2
    ctl = programs / 'concordctl'
    for entries in (writes.entries_after_snapshot(ctl, top / 'rewound/1'),
                    inspect(ctl, 'log', top / 'bucket', '--entries')['entries']):
        assert any(entry.get('rewind') for entry in entries), 'no entry is a rewind'
        for field in 'commands', 'effects':
            assert any('/' in entry['position'] and field in entry for entry in entries), \
                f'no batch has {field}'
    return {'node': last, 'time': int(time.time()),
            'restores': [*restores, {'contents': last, 'options': []}]}
