#!/usr/bin/python3
"""The image that replaces Redis, without a container engine: its variables and files, its
messages, and its concordctl. Arguments: concordctl concordkv."""
import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import (WAIT_S, Cluster, Connection, Node, Redis, Refusal, encode, take_programs,
                     until)

CTL, PROGRAM = (Path(path).resolve() for path in take_programs())
ROOT = Path(__file__).resolve().parents[2]
SECRET = 'hunter2'
RUN_SH = '/opt/bitnami/scripts/redis/run.sh'
# Keeps the root $0, which gets most of its folders from the machine, until stdin ends.
HOLD = '''mount --bind "$0" "$0" && mount --bind "$0/data" "$0/data"
for at in /*; do
    case $at in /bitnami | /data | /opt) continue ;; esac
    [ ! -L $at ] || [ -L "$0$at" ] || cp -P $at "$0"
    [ -L $at ] || [ ! -d $at ] || { mkdir -p "$0$at" && mount --rbind $at "$0$at"; }
done
exec unshare --root "$0" --wd /data cat'''


def inside(process):
    return 'nsenter', '-t', str(process.pid), '-U', '-m', '-r', '-w', '--preserve-credentials'


class Server(Node):
    def command(self, *options):
        return [*map(str, options)]


class Image(unittest.TestCase):
    """Each process gets its own mount namespace, like a container on the same volume."""

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root, self.data = self.dir / 'root', self.dir / 'root/data'
        self.data.mkdir(parents=True)
        script = (ROOT / 'scripts/internal/image-dropin-server').read_text()
        for path in '/opt/redis-server', '/opt/redis-stack-server', RUN_SH:
            self.put(path, script.replace('/usr/libexec/concordkv', str(PROGRAM.parent)), 0o755)
        holder = self.enterContext(subprocess.Popen(
            ['unshare', '-rm', 'sh', '-ec', HOLD, self.root], bufsize=0, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE))
        holder.stdin.write(b'\n')
        self.assertEqual(holder.stdout.readline(), b'\n')
        self.enter = *inside(holder), 'unshare', '-m'
        self.server = self.new_server('first')
        self.port = self.server.port

    def new_server(self, label):
        server = self.enterContext(Server(None, self.dir, label=label))
        server.enter = self.enter
        return server

    def put(self, path, text, mode=0o644):
        file = self.root / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(text if isinstance(text, bytes) else text.encode())
        file.chmod(mode)
        return file

    def variables(self, given):
        return {**os.environ, 'CONCORDCTL_VOLUME': '/data', 'PATH': '/opt:' + os.environ['PATH'],
                **{name: str(value) for name, value in given.items()}}

    def start(self, line, server=None, **variables):
        server = server or self.server
        server.log.write_text('')
        server.start(*shlex.split(line.format(port=server.port)), env=self.variables(variables))
        until(lambda: '_started ' in server.logged() or not server.is_running())
        self.assertTrue(server.is_running(), server.logged())
        return server

    def refusal(self, line, **variables):
        done = subprocess.run([*self.enter, *shlex.split(line.format(port=self.port))], text=True,
                              env=self.variables(variables), capture_output=True, timeout=WAIT_S)
        self.assertNotEqual(done.returncode, 0)
        self.assertNotIn(SECRET, done.stderr)
        return done.stderr

    def ctl(self, line, code=0, beside=None, **variables):
        """As by `docker run`, or by `docker exec` in the container of a server."""
        enter = self.enter if beside is None else inside(beside.process)
        done = subprocess.run([*enter, CTL, *line.split()], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env=self.variables(variables),
                              timeout=4 * WAIT_S)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout.strip()

    def call(self, password, *words):
        with Connection(self.port) as client:
            client.call('AUTH', password)
            return client.call(*words)

    def make_certificates(self):
        for words in (), ('--client', 'own'):
            subprocess.run([ROOT / 'scripts/certificates', self.root / 'opt/tls', *words],
                           check=True, stdout=subprocess.DEVNULL)

    def test_concordctl_finds_the_server_and_its_password(self):
        self.start(f'redis-server --port {{port}} --requirepass {SECRET}')
        self.ctl('put k v', beside=self.server)
        self.assertEqual(self.ctl(f'get k -e 127.0.0.1:{self.port}', beside=self.server), 'v')
        self.assertIn('password', self.ctl('get k', 3))
        self.assertNotIn('warning', self.ctl('backup /data/backups', CONCORDKV_PASSWORD=SECRET))
        self.assertIn('/opt/out.json would be deleted',
                      self.ctl('export /opt/out.json', 2, beside=self.server))
        self.assertIn('WRONGPASS', self.ctl('get k', 3, CONCORDKV_PASSWORD='other'))
        for file in self.data.rglob('*'):  # a backup tool can copy each
            self.assertTrue(file.is_dir() or file.is_file() and
                            SECRET.encode() not in file.read_bytes(), file)
        self.server.kill()
        self.assertIn('no server runs', self.ctl('get k --timeout 0.2', 5))
        self.put('/data/password', 'other\n')
        self.start('redis-server --port 0 --unixsocket s --password-file password')
        self.assertEqual(self.ctl('get k'), 'v')

    def test_concordctl_gives_the_password_to_no_other_server(self):
        self.start(f'redis-server --port {{port}} --requirepass {SECRET}')
        (self.data / 'other').mkdir()
        other = self.start(f'redis-server --port {{port}} --dir other --requirepass {SECRET}',
                           self.new_server('other'))
        self.assertIn('several servers', self.ctl('get k', 2))
        self.ctl('put k v', beside=other)
        self.assertIsNone(self.call(SECRET, 'GET', 'k'))
        self.assertIn('password', self.ctl(f'get k -e {other.address}', 3, beside=self.server))

    def test_concordctl_logs_in_to_the_cluster_of_a_gateway(self):
        (self.dir / 'password').write_text(SECRET)
        cluster = self.enterContext(
            Cluster(CTL, PROGRAM, 1, '--password-file', self.dir / 'password'))
        node = cluster.nodes[0].start()
        self.start('redis-server --port {port} --requirepass own', CONCORDKV_ENDPOINTS=node.address,
                   CONCORDKV_GATEWAY_CLUSTER_PASSWORD=SECRET)
        self.ctl('put k v', beside=self.server, CONCORDKV_ENDPOINTS=node.address)
        self.assertEqual(until(lambda: self.call('own', 'GET', 'k')), 'v')

    def test_concordctl_uses_tls_as_its_gateway_does(self):
        self.make_certificates()
        tls = self.root / 'opt/tls'
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1, '--tls-cert-file', tls / 'node.crt',
                                            '--tls-key-file', tls / 'node.key'))
        trust = {'SSL_CERT_FILE': '/opt/tls/ca.crt'}
        self.start('redis-server --port {port}', CONCORDKV_GATEWAY_TLS='true', **trust,
                   CONCORDKV_ENDPOINTS=cluster.nodes[0].start().address)
        self.assertEqual(self.ctl('put k v', beside=self.server, **trust), 'OK')

    def test_bitnami_settings_take_effect(self):
        self.put('/bitnami/redis/data/appendonly.aof', encode('SET', 'job', 'waiting'))
        self.put('/opt/bitnami/redis/mounted-etc/overrides.conf', 'maxclients 77\n')
        self.assertIn('ALLOW_EMPTY_PASSWORD', self.refusal('redis-server'))
        for name, value in ('DISABLE_COMMANDS', 'FLUSHDB'), ('REPLICATION_MODE', 'slave'):
            self.assertRegex(self.refusal('redis-server', **{f'VALKEY_{name}': value}),
                             'not supported')
        self.start('redis-server', REDIS_PASSWORD=SECRET, REDIS_PORT_NUMBER=self.port,
                   REDIS_REPLICATION_MODE='master', REDIS_RDB_POLICY='900#1 60#100')
        self.assertEqual(self.call(SECRET, 'GET', 'job'), 'waiting')
        self.assertEqual(self.call(SECRET, 'CONFIG', 'GET', 'max-clients')[1], '77')
        self.assertTrue((self.root / 'bitnami/redis/data/concordkv').is_dir())
        self.server.stop()

        # The certificate has no name for this address, and clients need one too.
        self.make_certificates()
        self.start(RUN_SH + ' --bind 127.0.0.7 --tls-client-cert-file /opt/tls/client-own.crt '
                   '--tls-client-key-file /opt/tls/client-own.key',
                   REDIS_PASSWORD=SECRET, REDIS_TLS_ENABLED='yes',
                   REDIS_PORT_NUMBER=0, REDIS_TLS_PORT_NUMBER=self.port,
                   REDIS_TLS_CERT_FILE='/opt/tls/node.crt', REDIS_TLS_KEY_FILE='/opt/tls/node.key',
                   REDIS_TLS_CA_FILE='/opt/tls/ca.crt')
        self.assertEqual(self.ctl('get job', beside=self.server), 'waiting')
        self.assertIn('cannot trust', self.ctl('get job --tls-name other', 3))
        self.server.stop()

        self.put('/opt/bitnami/redis/mounted-etc/redis.conf',
                 f'port {self.port}\nappendonly yes\nrequirepass own\n')
        self.start(RUN_SH, REDIS_PORT_NUMBER=1)
        self.assertEqual(self.call('own', 'GET', 'job'), 'waiting')

    def test_harmless_setting_without_effect_is_only_reported(self):
        aof = self.put('/data/appendonly.aof', encode('SET', 'job', 'waiting'))
        self.assertIn('REDIS_AOF_ENABLED applies only',
                      self.refusal('redis-server --port {port}', REDIS_AOF_ENABLED='yes'))
        aof.unlink()
        harmless = {'REDIS_AOF_ENABLED': 'yes', 'REDIS_RDB_POLICY': '900#1',
                    'REDIS_PORT_NUMBER_FILE': 'f', 'REDISJSON_ARGS': 'x'}
        self.start('redis-server --port {port}', **harmless)
        for name in harmless:
            self.assertIn(f'setting_unclear error="{name} ', self.server.logged())

    def test_only_given_save_points_create_the_file(self):
        file = self.data / 'dump.rdb'
        for options, creates in ('', False), ('--save ""', False), ('--save 3600 1', True):
            self.start('redis-server --port {port} ' + options)
            until(lambda: self.server.call('INCR', 'n'))
            self.server.stop()
            self.assertEqual(file.exists(), creates)
        file.unlink()
        self.start('redis-server --port {port} --save 0 1')
        until(lambda: self.server.call('INCR', 'n'))
        until(file.exists)

    def test_risky_setting_without_effect_stops_every_start(self):
        self.put('/opt/redis.conf', 'requirepass old\n')
        line = 'redis-server /opt/redis.conf --port {port}'
        cases = ({'REDIS_PASSWORD': SECRET}, {'REDIS_ACLFILE_FILE': 'f'},
                 {'VALKEY_REPLICATION_MODE': 'replica'}, {'REDIS_DATA_DIR': '/opt'},
                 {'REDIS_TLS_ENABLED_FILE': 'f'}, {'REDIS_ALLOW_REMOTE_CONNECTIONS': 'no'})
        files = '/redis-stack.conf', '/opt/bitnami/valkey/mounted-etc/valkey.conf'
        for case in cases:
            self.assertIn(*case, self.refusal(line, **case))
        for path in files:
            file = self.put(path, 'port 1\n')
            self.assertIn(path + ' is not read', self.refusal(line))
            file.unlink()
        self.assertEqual(os.listdir(self.data), [])

        self.start(line, REDIS_PASSWORD='old', REDIS_PORT_NUMBER=1, REDIS_AOF_ENABLED='no',
                   REDIS_DATA_DIR='/of/the/host').stop()
        self.assertNotIn('setting_unclear', self.server.logged())
        self.put(files[0], 'port 1\n')
        self.assertIn('is not read', self.refusal(line))
        (self.root / files[0][1:]).unlink()
        for case in cases:
            self.assertIn(*case, self.refusal(line, **case))
        for name in 'REDIS_TLS_ENABLED', 'REDIS_ACLFILE', 'VALKEY_DISABLE_COMMANDS':
            self.assertIn(name, self.refusal(line, **{name: 'yes'}))
        self.put(files[0], 'port 1\n')
        self.start(f'redis-stack-server {files[0]} --port {{port}} --requirepass new',
                   REDIS_PASSWORD=SECRET)
        self.assertNotIn('setting_unclear', self.server.logged())
        self.assertEqual(self.call('new', 'PING'), 'PONG')

    def test_file_that_redis_has_rewritten_is_accepted(self):
        file = self.put('/opt/redis.conf', '')
        for password in '', SECRET:
            redis = self.enterContext(Redis(self.dir, label=f'redis{password}'))
            file.write_text(f'port {redis.port}\nbind 127.0.0.1\nsave ""\n')
            with subprocess.Popen([redis.program, file], cwd=redis.dir,
                                  stdout=subprocess.PIPE, text=True) as process:
                self.addCleanup(process.kill)
                self.assertTrue(any('Ready to accept' in line for line in process.stdout))
                with Connection(redis.port) as client:
                    client.call('CONFIG', 'SET', 'requirepass', password)
                    client.call('CONFIG', 'REWRITE')
                process.kill()
            self.assertRegex(file.read_text(), 'user default on (sanitize-payload )?' +
                             ('#' if password else 'nopass'))
            self.start('redis-server /opt/redis.conf --port {port} --dir /data')
            self.assertEqual('password_missing' in self.server.logged(), not password)
            self.server.stop()
        self.assertIn('another password', self.refusal('redis-server /opt/redis.conf '
                                                       '--requirepass other'))
        for rules in ('default on nopass ~* +@all -flushall', 'default off nopass ~* +@all',
                      'default on nopass +@all', 'default on ~* +@all', 'app on nopass ~* +@all'):
            self.assertIn('user is not supported', self.refusal(f'redis-server --user {rules}'))

    def test_messages_name_what_the_user_can_set(self):
        self.start('redis-server --port {port} --script-timeout-ms 50')
        (self.data / 'other').mkdir()
        tls = '--port 0 --tls-port {port} --tls-cert-file c --tls-key-file k '
        for env in {}, {'CONCORDKV_ENDPOINTS': self.server.address}:
            for line, name in (('--port {port}', 'port and bind: '),
                               ('--port 0 --unixsocket /none/s', '/none/s: '),
                               (tls + '--tls-auth-clients no', 'tls-cert-file: '),
                               ('--port {port} --password-file none', 'CONCORDKV_PASSWORD_FILE')):
                folder = tempfile.mkdtemp(dir=self.data / 'other')
                text = self.refusal(f'redis-server --dir {folder} {line}', **env)
                self.assertIn(name, text)
                self.assertNotRegex(text, r'[ (]--[a-z]')
        findings = self.ctl('doctor', 3)
        self.assertIn('CONCORDKV_LISTEN_HTTP is not set', findings)
        self.assertNotRegex(re.sub("'concordctl .*?'", '', findings), r'[ (]--[a-z]')
        # Programs recognize the mark of a limit, so its option is valid instead.
        self.assertEqual(self.server.call('CONFIG', 'GET', 'script-timeout-ms')[1], '50')
        self.assertRaisesRegex(Refusal, '--script-timeout-ms', self.server.call, 'EVAL',
                               'while true do end', 0)
        options = re.findall(r': (--[a-z-]+)\)"', (ROOT / 'node/resp/limit.h').read_text())
        self.assertIn('--memory-max', options)
        self.assertIn('no client', self.refusal(f'redis-server {" 1 ".join(options)} 1 --port 0'))


unittest.main()
