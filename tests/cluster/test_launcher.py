#!/usr/bin/python3
"""concordkv-dropin with the arguments and files of redis-server.
Arguments: concordctl concordkv."""
import os
import re
import shlex
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import HOST, WAIT_S, Cluster, Connection, Node, Refusal, encode, take_programs, until

CTL, PROGRAM = take_programs()
LAUNCHER = Path(PROGRAM).with_name('concordkv-dropin')
ROOT = Path(__file__).resolve().parents[2]
SECRET = 'hunter2'


class Server(Node):
    def command(self, *options):
        return [*map(str, (self.program, *options))]


def ask(link, *commands):
    """Send commands with short replies on a connected socket, and close it."""
    with link, link.makefile('rb') as replies:
        link.settimeout(WAIT_S)
        link.sendall(b''.join(encode(*command) for command in commands))
        return [replies.readline().decode().split()[0] for _ in commands]


class Launcher(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(Server(LAUNCHER, self.dir))
        self.variables = {**os.environ}

    def use_cluster(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.variables['CONCORDKV_ENDPOINTS'] = cluster.nodes[0].address
        return cluster.nodes[0]

    def start(self, line, **how):
        self.server.log.write_text('')
        self.server.start(*shlex.split(line.format(port=self.server.port)), cwd=self.dir,
                          env=self.variables, **how)
        until(lambda: '_started ' in self.server.logged() or not self.server.is_running())
        self.assertTrue(self.server.is_running(), self.server.logged())
        return self.server

    def tcp(self, host=HOST):
        return socket.create_connection((host, self.server.port), WAIT_S)

    def expect_password(self, password, connect=None):
        self.assertEqual(ask((connect or self.tcp)(), ['GET', 'k'], ['AUTH', 'wrong'],
                             ['AUTH', password], ['SET', 'k', 'v']),
                         ['-NOAUTH', '-WRONGPASS', '+OK', '+OK'])

    def test_node_is_durable_and_follows_its_password(self):
        server = self.start(f'--port {{port}} --save --appendonly no --requirepass {SECRET}')
        self.expect_password(SECRET)
        self.assertNotIn(SECRET, Path(f'/proc/{server.process.pid}/cmdline').read_text())
        self.assertNotIn(SECRET, server.logged())
        self.assertIn('settings_ignored names=save ', server.logged())
        server.kill()
        self.start('"--port {port}" --save 60 1 --REQUIREPASS --other')
        self.expect_password('--other')
        server.stop(signal.SIGINT)
        self.start('--port {port} --requirepass "" --save ""')
        self.assertIn('password_missing', server.logged())
        self.assertEqual(ask(self.tcp(), ['ACL', 'SETUSER', 'u', 'on', 'nopass']), ['-ERR'])
        self.assertEqual(server.call('GET', 'k'), 'v')
        self.assertEqual([server.info()[f] for f in ('role', 'cluster_enabled')], ['master', '0'])
        self.assertEqual(server.call('CONFIG', 'GET', 'sync'), ['sync', 'always'])
        self.assertRegex(server.logged(), r'listen_peer=\n')
        server.stop()

    def test_files_stdin_and_options_apply_in_order(self):
        (self.dir / 'data').mkdir()
        (self.dir / 'a.conf').write_bytes(
            b'\xef\xbb\xbf# it\'s a comment\r\n\tDir data\r\ninclude none/*\r\ninclude b.*\r\n')
        (self.dir / 'data/b.conf').write_text(
            'requirepass "a\\x20\\"\\t#"\nmaxmemory 1\ntimeout 1\nslave-read-only yes\n'
            "maxclients 50\ncluster-enabled yes\nhash-max-ziplist-value 64\nbind '127.0.0.1 -::1'")
        (self.dir / 'input').write_text('maxmemory 200m\ntimeout 2\ncluster-enabled NO')
        with open(self.dir / 'input') as text:
            self.start('a.conf --port {port} --timeout 900 -', stdin=text)
        with Connection(self.server.port) as client:
            client.call('AUTH', 'a "\t#')
            names = 'memory-max', 'client-idle-timeout-ms', 'max-clients'
            self.assertEqual([client.call('CONFIG', 'GET', name)[1] for name in names],
                             ['200000000', '900000', '50'])
        self.assertTrue((self.dir / 'data/concordkv').is_dir())
        self.assertRaises(ConnectionRefusedError, self.tcp, '127.0.0.2')

    def test_directive_of_a_later_release_is_a_warning(self):
        names = 'array-slice-size', 'import-mode', 'cluster-require-quorum', 'hz', 'search.timeout'
        (self.dir / 'a.conf').write_text(''.join(f'{name} {SECRET}\n' for name in names))
        self.start(f'a.conf --port {{port}} --requirepass {SECRET} --lazyfree-lazy-user-del no')
        self.expect_password(SECRET)
        self.assertRegex(self.server.logged(), f'warn .*settings_ignored names={",".join(names)} ')
        self.assertNotIn(SECRET, self.server.logged())

    def test_no_option_of_a_node_or_gateway_is_unknown(self):
        names = {name for program in (PROGRAM, LAUNCHER.with_name('concordkv-gateway'))
                 for name in re.findall(r'^ +--([a-z-]+)', subprocess.check_output(
                     [program, '--help'], text=True), re.M)} - {'help', 'version'}
        self.assertLess({'endpoints', 'join', 'data-dir', 'slowlog-max-len'}, names)
        page = (ROOT / 'docs/reference/REDIS-SERVER.md').read_text()
        applied = page.partition('## Directives that take')[2].partition('\n## ')[0]
        refusals = {}
        for name in names - set(re.findall(r'`([a-z-]+)`', applied)):
            # The port stops a start that has ignored the option.
            refusals[name] = subprocess.run(
                [LAUNCHER, f'--{name}', SECRET, '--port', '0'], cwd=self.dir, text=True,
                capture_output=True, timeout=WAIT_S).stderr
            self.assertRegex(refusals[name], f'{name} is an option of a ')
            self.assertNotIn(SECRET, refusals[name])
        for name, remedy in (('endpoints', 'with CONCORDKV_ENDPOINTS'), ('data-dir', 'with dir'),
                             ('join', 'with CONCORDKV_JOIN'), ('id', 'remove it'),
                             ('route', 'this server is a node')):
            self.assertIn(remedy, refusals[name])

    def test_slowlog_takes_the_values_of_redis(self):
        names = 'slowlog-log-slower-than', 'slowlog-max-len'
        for given, wanted in (('5 7', '5 7'), ('0 100000', '0 1024'), ('-1 128', '10000 0')):
            line = ' '.join(f'--{name} {value}' for name, value in zip(names, given.split()))
            server = self.start('--port {port} ' + line)
            self.assertEqual([server.call('CONFIG', 'GET', name)[1] for name in names],
                             wanted.split())
            server.stop()

    def test_advice_for_users_leaves_no_server_open(self):
        for line in '--aclfile f', '--user default off', '--rename-command FLUSHALL x':
            done = subprocess.run([LAUNCHER, *line.split()], cwd=self.dir, text=True,
                                  capture_output=True, timeout=WAIT_S)
            self.assertRegex(done.stderr, 'set requirepass.*ACL SETUSER')
        user = 'ACL', 'SETUSER', 'shop', 'on', '>other'
        server = self.start('--port {port}')
        with self.assertRaisesRegex(Refusal, 'start each node with --password-file$'):
            server.call(*user)
        server.stop()
        (self.dir / 'password').write_text(SECRET)
        self.start('--port {port} --password-file password')
        self.assertEqual(ask(self.tcp(), ['PING'], ['AUTH', SECRET], user),
                         ['-NOAUTH', '+OK', '+OK'])

    def check_listeners(self):
        def unix():
            link = socket.socket(socket.AF_UNIX)
            link.connect(str(self.dir / 's'))
            return link

        def tls(user=None):
            context = ssl.create_default_context(cafile=self.dir / 'tls/ca.crt')
            if user:
                context.load_cert_chain(*(self.dir / f'tls/client-{user}.{end}'
                                          for end in ('crt', 'key')))
            return context.wrap_socket(self.tcp(), server_hostname='localhost')

        self.start('--port {port}')
        self.assertEqual(ask(self.tcp('127.0.0.2'), ['PING']), ['+PONG'])
        self.server.stop()
        self.start('--port {port} --bind 0.0.0.0 --protected-mode yes --unixsocket s', umask=0o027)
        self.assertRaises(ConnectionRefusedError, self.tcp, '127.0.0.2')
        self.assertEqual((self.dir / 's').stat().st_mode & 0o777, 0o750)
        self.server.kill()  # leaves the socket
        self.start(f'--port 0 --unixsocket s --unixsocketperm 770 --requirepass {SECRET}')
        self.assertEqual((self.dir / 's').stat().st_mode & 0o777, 0o770)
        self.expect_password(SECRET, unix)
        self.server.stop()
        self.assertFalse((self.dir / 's').exists())
        subprocess.run([ROOT / 'scripts/certificates', self.dir / 'tls'], check=True,
                       stdout=subprocess.DEVNULL)
        line = ('--port 0 --tls-port {port} --tls-cert-file tls/node.crt --unixsocket s '
                f'--tls-key-file tls/node.key --tls-ca-cert-file tls/ca.crt --requirepass {SECRET}')
        self.start(line + ' --tls-auth-clients no')
        self.expect_password(SECRET, tls)
        self.expect_password(SECRET, unix)
        self.server.stop()
        self.start(line)
        with self.assertRaises((OSError, IndexError)):  # no certificate
            ask(tls(), ['PING'])
        subprocess.run([ROOT / 'scripts/certificates', self.dir / 'tls', '--client', 'shop'],
                       check=True, stdout=subprocess.DEVNULL)
        user = 'ACL', 'SETUSER', 'shop', 'on', '>other', '~*', '+@all'
        self.assertEqual(ask(unix(), ['AUTH', SECRET], user), ['+OK', '+OK'])
        self.expect_password(SECRET, lambda: tls('shop'))
        self.server.stop()

    def test_node_listens_as_told(self):
        self.check_listeners()

    def test_gateway_listens_as_told(self):
        node = self.use_cluster()
        self.check_listeners()
        self.assertEqual(node.call('GET', 'k'), 'v')
        self.assertFalse((self.dir / 'concordkv').exists())

    def test_gateway_keeps_the_password_of_a_node(self):
        self.use_cluster()
        (self.dir / 'password').write_text(SECRET)
        for name, value in ('CONCORDKV_PASSWORD', SECRET), ('CONCORDKV_PASSWORD_FILE', 'password'):
            self.variables[name] = value
            self.start('--port {port} --maxmemory 1gb --slowlog-max-len 128')
            self.expect_password(SECRET)
            self.assertIn('settings_ignored names=maxmemory ', self.server.logged())
            self.server.stop()
            del self.variables[name]

    def test_keyspace_events_take_effect(self):
        for is_gateway in False, True:
            if is_gateway:
                self.use_cluster()
                (self.dir / 'concordkv').rename(self.dir / 'moved')
            self.start(f'--port {{port}} --notify-keyspace-events E$ --requirepass {SECRET}')
            with Connection(self.server.port) as client:
                client.call('AUTH', SECRET)
                until(lambda: client.call('CONFIG', 'GET', 'notify-keyspace-events')[1] == '$E')
            self.server.stop()
            self.assertNotIn('keyspace_events_not_set', self.server.logged())

    def test_process_1_stops_on_an_early_signal(self):
        # While it reads stdin, and right after exec. Linux cuts the gateway's name.
        for name in 'concordkv-dropin', 'concordkv-gatew', 'concordkv':
            is_launcher = name == 'concordkv-dropin'
            env = self.variables | ({'CONCORDKV_ENDPOINTS': self.server.peer} if 'gate' in name
                                    else {})
            self.server.enter = 'unshare', '-rpf', '--kill-child'
            self.server.start('--port', self.server.port, '-', cwd=self.dir, env=env,
                              stdin=subprocess.PIPE if is_launcher else subprocess.DEVNULL)
            pid = self.server.process.pid
            child = int(until(Path(f'/proc/{pid}/task/{pid}/children').read_text))
            status = Path(f'/proc/{child}/status')
            state = r'-.*SigCgt:\t\w*4002\n' if is_launcher else name[len('concordkv'):] + r'\n'
            until(lambda: re.search(r'(?s)Name:\tconcordkv' + state, status.read_text()))
            os.kill(child, signal.SIGTERM)
            self.assertEqual(self.server.process.wait(WAIT_S), 0, self.server.logged())
            self.server.process.communicate()

    def test_unsafe_or_wrong_setting_is_rejected(self):
        tls = '--port 0 --tls-port 1 --tls-cert-file c --tls-key-file k'
        files = {'loop': 'include loop', 'quote': f'\nrequirepass "{SECRET}', 'word': SECRET,
                 'wide': 'p\0o\0', 'zero': r'requirepass "\x00"', 'long': 'save' + ' 1' * 256,
                 'lines': r'requirepass "a\nb"',
                 'many': ''.join(f'tuning-{i} 1\n' for i in range(1025))}
        for name, text in files.items():
            (self.dir / name).write_text(text)
        cases = {
            '--requirepass': 'requirepass needs a value', '--requirepass --port 1': 'exactly one',
            f'--requirepass={SECRET}': 'requirepass... is not',
            **{f'--{name} {SECRET}': f'{name} is unknown' for name in (
                'requirepas', 'requirpass', 'bnid', 'usr', 'tls-groups', 'rdma-port',
                'appendonyl', 'endpoint', 'data_dir',
                'protected_mode', 'allowed-addresses', 'rename-commands', 'acl-file')},
            '--sync interval': 'sync is an option of a node', '--tls': 'tls is an option of a',
            '--preload-file rdb:f': '--restore', 'many': 'more than 1024 directives',
            f'--user default on >{SECRET}': 'ACL SETUSER', '--aclfile f': 'aclfile is not',
            f'--rename-command CONFIG {SECRET}': 'rename-command is', '--slaveof a 1': 'slaveof is',
            '--cluster-enabled yes': 'CONCORDKV_ENDPOINTS', '--loadmodule m': 'loadmodule is',
            '--sentinel': 'sentinel is', '--min-replicas-to-write 1': 'majority',
            '--maxmemory 1gb --maxmemory-policy Allkeys-LRU': 'set noeviction',
            '--notify-keyspace-events E?': 'letters',
            '--unixsocketgroup g': 'unixsocketgroup is',
            '--bind 127.0.0.1 127.0.0.2': 'bind supports', '--bind ::': 'bind supports',
            '--port 0': 'no client', '--port 65536': 'port must',
            '--maxmemory 1.5gb': 'maxmemory must', '--unixsocketperm 778': 'octal',
            '--protected-mode maybe': 'yes|no', '--dir none': 'dir none',
            '--tls-port 1': 'set port 0', tls: 'needs tls-ca-cert-file',
            f'{tls} --tls-ciphers x': 'ciphers is',
            f'{tls} --tls-protocols TLSv1.3': 'tls-protocols is', 'none': 'cannot read none',
            'loop': 'include itself', 'quote': 'quote, line 2: unbalanced', 'word': 'word, line 1',
            'wide': 'UTF-16', 'zero': 'zero byte', 'long': '256 words', 'lines': 'one line',
            '/dev/zero': '4 MiB', '/dev/null other': 'argument 2'}
        for env, lines in (({}, cases), ({'CONCORDKV_ENDPOINTS': self.server.peer}, cases),
                           ({'CONCORDKV_ENDPOINTS': ''}, {'': 'CONCORDKV_ENDPOINTS is empty'})):
            for line, message in lines.items():
                with self.subTest(line=line, env=env):
                    done = subprocess.run([LAUNCHER, *line.split()], cwd=self.dir, text=True,
                                          env=env, capture_output=True, timeout=WAIT_S)
                    self.assertEqual(done.returncode, 1)
                    self.assertIn(message, done.stderr)
                    self.assertNotIn(SECRET, done.stderr)
        self.assertFalse((self.dir / 'concordkv').exists())

    def test_version_is_that_of_the_node(self):
        printed = subprocess.check_output([LAUNCHER, '--version'], text=True)
        server = self.start('--port {port}')
        until(lambda: printed.startswith(f'Redis server v={server.info()["redis_version"]} '))


unittest.main()
