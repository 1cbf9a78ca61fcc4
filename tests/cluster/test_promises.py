#!/usr/bin/python3
"""Common programs and set-ups that a stricter rule could break.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
import uuid
from pathlib import Path

from redis_data import BIG, LATER, Redis, connect, contents, fill
from testbed import WAIT_S, Cluster, Connection, Ctl, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
PAGE = 'x' * 20_000
STEP = (2 << 20) // 16 + (1 << 20)


class Case(unittest.TestCase):
    def start(self, n_nodes, *options):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n_nodes, *options)).start()
        self.ctl, self.node = self.cluster.ctl, self.cluster.leader()
        until(lambda: int(self.node.info()['feature_level']) >= 5)


class PooledWorker(Case):
    """Each call of a node or gateway uses a new connection."""

    def begin(self, n_nodes=1):
        self.start(n_nodes, '--memory-max', '2m', '--request-timeout-ms', '1m')

    def flood(self, *words):
        """Repeat a command until it gets -OOM. Returns how many were admitted."""
        with Connection(self.node.port) as client, self.assertRaisesRegex(Refusal, 'OOM'):
            for n_admitted in range(2000):
                client.call(*(word.format(uuid.uuid4()) for word in words))
        return n_admitted

    def take(self, job):
        self.node.call('RPUSH', 'jobs', job, job)
        self.node.call('LPOP', 'jobs')

    def test_record_with_the_id_succeeds_after_a_failover(self):
        self.begin(3)
        pool = Gateway(self.cluster)
        ids = [str(uuid.uuid4()), uuid.uuid4().hex, uuid.uuid4().hex[:24], str(uuid.uuid1())]
        pool.call('RPUSH', 'jobs', *(json.dumps({'id': one}) for one in ids[:3]))
        pool.call('XGROUP', 'CREATE', 'stream', 'g', 0, 'MKSTREAM')
        pool.call('XADD', 'stream', '*', 'id', ids[3])
        pool.call('BLPOP', 'jobs', 0)
        self.flood('SET', 'page:{}', PAGE)
        pool.call('SET', f'large:{ids[0]}', PAGE * 10)
        self.assertRaisesRegex(Refusal, 'OOM', pool.call, 'SET', ids[1], 'not taken yet')
        pool.call('EVAL', 'return redis.call("lpop", KEYS[1])', 1, 'jobs')
        pool.call('RPOPLPUSH', 'jobs', 'running')
        pool.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'stream', '>')
        self.node.kill()
        for n, one in enumerate(ids, 1):
            self.assertEqual(pool.call('SET', f'job{one}:result', 'done'), 'OK')
            self.assertEqual(pool.call('RPUSH', 'done', json.dumps({'job': one})), n)
            self.assertEqual(pool.call('EVAL', 'return redis.call("incr", KEYS[1])', 1, one), 1)
        self.assertRaisesRegex(Refusal, 'OOM', pool.call, 'SET', str(uuid.uuid4()), 'v')

    def test_pop_in_a_pipeline_with_other_writes_is_noticed(self):
        self.begin()
        job = str(uuid.uuid4())
        with Connection(Gateway(self.cluster).port) as client:
            client.call('SADD', 'jobs', job)
            client.send(*[['INCR', 'n']] * 20, ['SPOP', 'jobs'], ['INCR', 'n'])
            self.assertIn(job, [client.receive() for _ in range(22)])
        self.flood('SET', 'page:{}', PAGE)
        self.assertEqual(self.node.call('SET', job, PAGE), 'OK')

    def test_transaction_for_a_job_of_a_sorted_set_succeeds(self):
        self.begin()
        job = str(uuid.uuid4())
        self.node.call('ZADD', 'jobs', 1, job)
        self.node.call('ZREM', 'jobs', job)
        self.flood('SET', 'page:{}', PAGE)
        with Connection(self.node.port) as client:
            client.call('MULTI')
            client.call('SET', job, 'done')
            self.assertEqual(client.call('EXEC'), ['OK'])

    def test_shared_id_leaves_space_for_other_jobs(self):
        self.begin()
        job, customer = uuid.uuid4(), uuid.uuid4()
        self.take(f'{job} of {customer}')
        for key, value, steps in (customer, PAGE, 1.25), (job, PAGE * 2, 1.5):
            self.flood('SET', f'{key}:{{}}', value)
            self.assertAlmostEqual(int(self.node.info()['maxmemory_excess']) / STEP, steps,
                                   delta=0.1)

    def test_writes_of_an_id_end_until_its_job_runs_again(self):
        self.begin()
        job = str(uuid.uuid4())
        self.take(job)
        self.flood('SET', 'page:{}', PAGE)
        self.node.call('SET', f'large:{job}', PAGE * 10)
        self.assertEqual(self.flood('INCR', job), 1023)
        self.node.call('LPOP', 'jobs')
        self.assertEqual(self.node.call('INCR', job), 1024)

    def test_producer_with_a_taken_id_stops_at_the_limit(self):
        self.begin()
        job = f'{uuid.uuid4()} {PAGE}'
        self.take(job)
        self.flood('RPUSH', 'jobs', job)
        self.assertLess(int(self.node.info()['maxmemory_excess']), 2 * len(job))


class RestartedSource(Case):
    def setUp(self):
        self.start(1)
        self.redis = self.enterContext(Redis(self.cluster.dir, 'appendonly yes', 'appendfsync no'))

    def copy_and_restart(self):
        with self.ctl.start('import --follow', self.redis.url) as follow:
            try:
                until(lambda: self.redis.info()['master_replid'] in str(self.node.call('IMPORT')),
                      'the copy is complete')
            finally:
                follow.kill()
        self.redis.kill()
        self.redis.start()

    def test_follow_and_abort_with_all_data_succeed(self):
        fill(self.redis.call)
        self.copy_and_restart()
        self.redis.call('SET', 'new', 'v')
        self.copy_and_restart()
        self.assertEqual(self.node.call('GET', 'new'), 'v')
        self.ctl('import --abort', self.redis.url)
        self.assertEqual(self.node.call('DBSIZE'), 0)

    def test_abort_with_any_difference_is_rejected(self):
        call, items = connect(self.redis.port, 7), BIG[:100]
        call('SET', 'string', 'x' * 3_000_000)
        call('RPUSH', 'list', *items)
        call('SADD', 'set', *items)
        for n, item in enumerate(items, 1):
            call('HSET', 'hash', n, item)
            call('ZADD', 'zset', n, n)
            call('XADD', 'stream', n, 'f', item)
        self.copy_and_restart()
        expiries = [[f'HPEXPIREAT hash {LATER} FIELDS 1 70']]
        if call('COMMAND', 'INFO', 'HPEXPIREAT') == [None]:  # before Redis 7.4
            expiries = []
        for changes in (['SETRANGE string 1500000 y'], ['LSET list 70 y'], ['HSET hash 70 y'],
                        ['SPOP set', 'SADD set y'], ['ZADD zset 70.5 70'], ['XDEL stream 20'],
                        ['ZADD zset 70.00000000001 70'], ['ZADD zset inf 100'],
                        ['DEL list'], [f'PEXPIREAT list {LATER}'], *expiries):
            key = changes[0].split()[1]
            saved = call('DUMP', key)
            for change in changes:
                call(*change.split())
            self.assertRegex(self.ctl('import --abort', self.redis.url, code=3),
                             f"'{key}' differs.*only copy")
            call('RESTORE', key, 0, saved, 'REPLACE')
        self.assertEqual(contents(connect(self.node.port, 7)), contents(call))
        self.ctl('import --abort', self.redis.url)

    def test_abort_ignores_an_expired_key(self):
        self.redis.call('SET', 'lock', 'v', 'PX', 1000)
        self.copy_and_restart()
        until(lambda: not self.redis.call('EXISTS', 'lock'))
        self.assertIn('given up', self.ctl('import --abort', self.redis.url))


class Files(Case):
    def test_export_without_the_right_to_see_expiry_needs_partial(self):
        self.start(1)
        self.node.call('HSET', 'h', *range(5000))
        self.node.call(*'ACL SETUSER few on >secret ~* +@all -dump -hpexpiretime -info'.split())
        login = {'CONCORDKV_PASSWORD': 'secret'}
        self.assertIn('allow this user HPEXPIRETIME',
                      self.ctl('export --user few', env=login, code=3))
        self.assertEqual(self.ctl('export --user few --partial', env=login), self.ctl('export'))

    def test_lone_tab_is_imported_or_reported(self):
        self.start(1)
        self.assertIn('line 2 is skipped', self.ctl.run('import', data='a\t1\n\t\n').stderr)
        self.assertIsNone(self.node.call('GET', ''))
        self.ctl('import', data='\t\na\t2\n')
        self.assertEqual(self.node.call('MGET', '', 'a'), ['', '2'])


class OneOffContainer(Case):
    """The cli service of the compose file, whose /dev/shm is deleted on exit."""

    def test_drill_gets_a_warning_and_a_copy_is_refused(self):
        if not re.search(r' / /dev/shm .* - tmpfs ', Path('/proc/self/mountinfo').read_text()):
            self.skipTest('/dev/shm is no tmpfs')
        self.start(1)
        self.node.call('SET', 'k', 'v')
        self.ctl('backup', self.cluster.dir / 'backup')
        lost = Path(self.enterContext(tempfile.TemporaryDirectory(dir='/dev/shm')))
        env = {'CONCORDCTL_EPHEMERAL': 'yes'}
        done = Ctl(CTL).run('restore --cluster-name drill --initial-cluster 1=node1:7379',
                            self.cluster.dir / 'backup', '--data-dir', lost / 'drill', env=env)
        self.assertIn('restored 1 keys', done.stdout)
        self.assertIn(f'warning: {lost}/drill is deleted with this container', done.stderr)
        for verb in 'backup', 'export':
            self.assertIn('would be deleted', self.ctl(verb, lost / verb, env=env, code=2))
        self.assertEqual([path.name for path in lost.iterdir()], ['drill'])


class SetUp(unittest.TestCase):
    def gateway(self, name, *extensions):
        """Start a node with a certificate for this common name, and a gateway for kv.test."""
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        pem = cluster.dir / 'node.pem'
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj',
                        f'/CN={name}', '-keyout', pem, '-out', pem,
                        *(word for one in extensions for word in ('-addext', one))],
                       check=True, capture_output=True)
        cluster.nodes[0].start('--tls-cert-file', pem, '--tls-key-file', pem)
        until(lambda: Connection(cluster.nodes[0].port), 'the node listens').__exit__()
        return Gateway(cluster, '--cacert', pem, '--tls-name', 'kv.test')

    def test_common_name_counts_only_for_a_server(self):
        server = 'extendedKeyUsage=serverAuth'
        self.assertEqual(self.gateway('kv.test', server).call('INCR', 'n'), 1)
        for wrong in (['other.test', server], ['kv.test'], ['kv.test', f'{server},clientAuth'],
                      ['kv.test', server, 'subjectAltName=DNS:other.test']):
            self.gateway(*wrong).until_logged('hostname mismatch')

    def test_only_a_second_compose_project_leaves_port_8010(self):
        script = '''docker() { echo "${RUNNING-}"; }; say() { :; }; . scripts/internal/compose.sh
            compose() { if [ "$1" = ps ]; then echo own; else echo "127.0.0.1:$WANTED:8379"; fi; }
            RUNNING=$1 WANTED=$2 CONCORDKV_HTTP_PORT_GATEWAY=$2
            compose_avoid_taken_port; echo "$CONCORDKV_HTTP_PORT_GATEWAY"'''
        ports = '127.0.0.1:8010->8379/tcp'
        for running, wanted, port in (('', '8010', 8010), (f'own {ports}', '8010', 8010),
                                      (f'other {ports}', '8110', 8110),
                                      (f'other {ports}', '8010', 0)):
            chosen = subprocess.check_output(['sh', '-euc', script, 'sh', running, wanted],
                                             cwd=Path(__file__).parents[2])
            self.assertEqual(int(chosen), port)

    def test_compose_gets_the_zone_of_the_user_not_of_dockers_machine(self):
        root = Path(__file__).resolve().parents[2]
        for file in root.glob('docker-compose*.yml'):
            self.assertNotIn('/etc/localtime', file.read_text())
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(root / 'scripts', folder / 'scripts')
        (folder / 'docker').write_text('#!/bin/sh\necho "${TZ-none}"\n')
        (folder / 'docker').chmod(0o755)
        rule = 'CET-1CEST,M3.5.0,M10.5.0/3'
        (folder / 'zoneinfo/Europe').mkdir(parents=True)
        for name in 'copy', 'zoneinfo/Europe/Berlin':
            (folder / name).write_bytes(b'TZif2\0\xff\n%s\n' % rule.encode())
        (folder / 'link').symlink_to('zoneinfo/Europe/Berlin')

        def passed(**env):
            return subprocess.check_output(
                [folder / 'scripts/cluster', 'config'], text=True,
                env={'PATH': f'{folder}:{os.environ["PATH"]}', **env}).strip()

        for given, wanted in ((f':{folder}/link', 'Europe/Berlin'), (f'{folder}/copy', rule),
                              ('Asia/Tokyo', 'Asia/Tokyo'), (f'{folder}/no', f'{folder}/no')):
            self.assertEqual(passed(TZ=given), wanted)
        self.assertEqual(passed(), passed(TZ='/etc/localtime').replace('/etc/localtime', 'none'))
        (folder / '.env').write_text('TZ=Asia/Tokyo\n')
        self.assertEqual(passed(), 'none')  # the shell's variable would override that file


class Timeout(Case):
    def test_large_transaction_of_the_shell_ends_at_the_given_timeout(self):
        """For these 20 MB, the default timeout grows by more than WAIT_S."""
        self.start(1)
        shell = self.enterContext(self.ctl.start('shell --timeout 2', stdout=subprocess.DEVNULL))
        self.addCleanup(shell.kill)
        print('MULTI\n' + f'SET k {"v" * 50_000}\n' * 400, file=shell.stdin, flush=True)
        until(lambda: 'multi=400 ' in self.node.call('CLIENT', 'LIST'))
        self.node.kill()
        shell.communicate('EXEC\n', WAIT_S)
        self.assertEqual(shell.returncode, 5)


unittest.main()
