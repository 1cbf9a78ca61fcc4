#!/usr/bin/python3
"""The gateway's own password, and the manual's user. Arguments: concordctl concordkv."""
import os
import re
import shlex
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import (WAIT_S, Cluster, Connection, Gateway, Redis, Refusal, encode, take_programs,
                     until)

CTL, PROGRAM = take_programs()
DOCS = Path(__file__).resolve().parents[2] / 'docs'
PREFIX = 'CONCORDKV_GATEWAY_'
NOAUTH = '-NOAUTH Authentication required.'
# Each is the pipeline of one connection.
DIALOGS = (
    'PING, SET k 1, GET k, MULTI, EXEC, SUBSCRIBE c, INFO, MONITOR, SHUTDOWN, CLIENT ID',
    'CLIENT REPLY OFF, NOSUCH a, GET, AUTH, AUTH a b c, RESET, RESET x, HELLO, HELLO 3, GET k',
    'AUTH x, AUTH secre, AUTH secrets, AUTH secret\0, AUTH default x, AUTH default , GET k',
    'AUTH nobody x, AUTH nobody secret, AUTH free x, AUTH DEFAULT secret, GET k',
    'HELLO 3 AUTH default x, HELLO 3 AUTH free x, HELLO 3 SETNAME AUTH, GET k',
    'HELLO 4 AUTH default secret, HELLO x AUTH default secret, HELLO 2 AUTH default, GET k',
    'AUTH secret, SET k 1, GET k, AUTH x, AUTH free x, GET k, RESET x, INCR k, RESET, GET k, '
    'INCR k, AUTH default secret, INCR k, DEL k',
    'HELLO 3 AUTH default secret SETNAME a, CLIENT GETNAME, GET none, HELLO 2, GET none',
    'HELLO 2 SETNAME b AUTH default secret, CLIENT GETNAME, HELLO 3 AUTH free x, GET none',
    'AUTH secret, MULTI, SET k 1, RESET, EXEC, AUTH secret, GET k',
    'AUTH secret, SUBSCRIBE c, RESET, PING, AUTH secret, CLIENT REPLY OFF, AUTH x, RESET, PING',
)


def talk(address, dialog, family=socket.AF_INET, pause=None):
    """Send a pipeline and QUIT. Returns the lines of the replies, without the fields of HELLO.
    With `pause`, the requests are sent singly, and it is called after each."""
    requests = [dialog] if isinstance(dialog, bytes) else [
        encode(*request.split(' ')) for request in f'{dialog}, QUIT'.split(', ')]
    with socket.socket(family) as s:
        s.settimeout(WAIT_S)
        s.connect(address)
        if pause is None:
            s.sendall(b''.join(requests))
        else:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for request in requests:
                s.sendall(request)
                pause()
        with s.makefile('rb') as replies:
            text = replies.read().decode()
    # Redis 8 words an error differently, and has a built-in module.
    text = text.replace('HELLO <proto> AUTH', 'HELLO AUTH')
    fields = r'(?s)\$7\r\nversion.*?modules\r\n(\*1\r\n.*?args\r\n)?\*0'
    return re.sub(fields, 'HELLO', text).splitlines()


def ask(node, dialog, pause=None):
    return talk((node.address.split(':')[0], node.port), dialog, pause=pause)


class Passwords(unittest.TestCase):
    def cluster(self, password=None, n=1):
        c = self.c = self.enterContext(Cluster(CTL, PROGRAM, n))
        if password is not None:
            for node in c.nodes:
                node.options += '--password-file', self.file('nodes', password)
        for node in c.nodes:
            node.start()
        login = f'AUTH default {password}, '
        for node in c.nodes:
            until(lambda: self.serves(node, login))
        self.assertEqual(ask(c.nodes[0], login + 'ACL SETUSER free on nopass ~* +@all')[1], '+OK')
        return c

    @staticmethod
    def serves(node, login):
        try:
            return ask(node, login + 'DEL none')[1] == ':0'
        except OSError:
            return False

    def file(self, name, text):
        (self.c.dir / 'new').write_text(text + '\n')
        return (self.c.dir / 'new').replace(self.c.dir / name)

    def gateway(self, *options, **variables):
        gateway = Gateway(self.c)
        gateway.kill()
        gateway.start(*options, env={**os.environ, **{PREFIX + k: v for k, v in variables.items()}})
        gateway.until_logged('gateway_started', 2)
        return gateway

    def compare(self, gateway):
        with Redis(self.c.dir, '--requirepass', 'secret') as redis:
            redis.start().until_logged('Ready to accept')
            for dialog in DIALOGS:
                # Redis 8 omits the error of AUTH while earlier replies are unsent. It has sent
                # them by the time that it has served another connection.
                expected = ask(redis, dialog, pause=lambda: ask(redis, 'PING'))
                self.assertEqual(ask(gateway, dialog), expected, dialog)
        pages = [gateway.page(path)[2] for path in ('/metrics', '/readyz', '/livez', '/')]
        self.assertNotRegex(gateway.logged() + ''.join(pages), r'secret\b|other|unknown_variable')
        self.assertIn('login_refused address=', gateway.logged())

    def test_open_cluster_replies_like_redis(self):
        path = str(self.cluster().dir / 'socket')
        gateway = self.gateway('--unix-socket', path, PASSWORD='secret')
        self.compare(gateway)
        self.assertEqual(talk(path, 'GET k, AUTH secret, GET k', socket.AF_UNIX),
                         [NOAUTH, '+OK', '$-1', '+OK'])
        for dialog in ('HELLO 2 AUTH default secret AUTH free x, GET k',
                       'HELLO 2 AUTH free x AUTH default secret, GET k'):
            self.assertEqual(ask(gateway, dialog)[1], NOAUTH)

    def test_same_password_replies_like_redis(self):
        self.cluster('secret')
        self.compare(self.gateway('--password-file', self.c.dir / 'nodes'))

    def test_other_login_replies_like_redis_and_has_its_rights(self):
        node = self.cluster('root').nodes[0]
        ask(node, 'AUTH root, ACL SETUSER app on >other ~* &* +@all -flushall')
        gateway = self.gateway('--cluster-user', 'app', PASSWORD='secret', CLUSTER_PASSWORD='other')
        self.compare(gateway)
        self.assertEqual(ask(gateway, 'AUTH root, AUTH other, AUTH app other, GET k')[3], NOAUTH)
        for change in 'PING', 'AUTH root', 'AUTH free x', 'MULTI, AUTH default root, EXEC':
            self.assertRegex(ask(gateway, f'AUTH secret, {change}, FLUSHALL')[-2], '^-NOPERM')

    def test_login_that_an_open_cluster_refuses_runs_nothing(self):
        node = self.cluster().nodes[0]
        gateway = self.gateway('--cluster-user', 'missing', PASSWORD='secret')
        for login in 'AUTH secret', 'HELLO 3 AUTH default secret':
            replies = ask(gateway, f'{login}, TOUCH k, SET k 1')
            self.assertRegex('\n'.join(replies), '^-WRONGPASS the cluster refuses[^\n]*$')
        self.assertEqual(node.info()['keyspace_misses'], '0')
        self.assertEqual(node.call('DBSIZE'), 0)
        gateway.until_logged('reason=login', 2)

    def test_other_users_log_in_with_their_own_rights(self):
        nodes = self.cluster(n=3).nodes
        nodes[0].call('ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '+@all', '-flushall')
        gateway = self.gateway('--other-users', 'yes', PASSWORD='secret')
        for login in ('AUTH app x', 'HELLO 3 AUTH nobody secret', 'AUTH default pw',
                      'HELLO 4 AUTH app pw', 'HELLO 2 AUTH app pw AUTH default x',
                      'AUTH app pw, RESET, AUTH app x', 'AUTH secret, RESET, PING, AUTH app x'):
            replies = '\n'.join(ask(gateway, f'{login}, SET k 1, MULTI, SET k 1, EXEC'))
            self.assertRegex(replies, '-WRONGPASS invalid|-NOPROTO', login)
        self.assertEqual(nodes[0].call('DBSIZE'), 0)
        for login in 'HELLO 3 AUTH app pw SETNAME a', 'AUTH secret, AUTH app pw, AUTH free2 x':
            self.assertRegex(ask(gateway, f'{login}, FLUSHALL')[-2], '^-NOPERM')
        app, admin = (self.enterContext(Connection(gateway.port)) for _ in range(2))
        app.call('AUTH', 'app', 'pw')
        admin.call('AUTH', 'secret')
        used = app.call('INFO', 'server')
        next(node for node in nodes if f'tcp_port:{node.port}\r' in used).kill()
        self.assertEqual(app.call('INCR', 'n'), 1)
        self.assertGreater(gateway.metric('failovers_total'), 0)
        self.assertEqual([c.call('ACL', 'WHOAMI') for c in (app, admin)], ['app', 'default'])

    def test_limits_hold_only_before_the_login(self):
        self.cluster()
        gateway, large = self.gateway(PASSWORD='secret'), 'x' * 100000
        self.c.nodes[0].freeze()  # the refusals need no node
        for request in b'*100\r\n', b'*1\r\n$20000\r\n':
            self.assertRegex(ask(gateway, request)[0], '^-ERR Protocol error')
        self.assertEqual(ask(gateway, b'PING\r\n' * 101),
                         [NOAUTH] * 100 + ['-NOAUTH too many requests without a login'])
        self.c.nodes[0].resume()
        replies = ask(gateway, encode('AUTH', 'secret') + encode('SET', 'k', large) +
                      b'RESET\r\n*100\r\n')
        self.assertEqual(replies[:3], ['+OK', '+OK', '+RESET'])
        self.assertRegex(replies[3], '^-ERR Protocol error')

    def test_clients_survive_a_new_cluster_password_and_a_failover(self):
        nodes = self.cluster('old', 3).nodes
        gateway = self.gateway('--password-file', self.file('own', 'secret'),
                               '--cluster-password-file', self.file('login', 'old'))
        known, stranger = (self.enterContext(Connection(gateway.port)) for _ in range(2))
        known.call('AUTH', 'secret')
        self.assertEqual(known.call('INCR', 'n'), 1)
        self.file('nodes', 'new')
        self.file('login', 'new')
        for process in *nodes, gateway:
            process.until_logged('password_reloaded')
        used = known.call('INFO', 'server')
        next(node for node in nodes if f'tcp_port:{node.port}\r' in used).kill()
        self.assertEqual(known.call('INCR', 'n'), 2)
        self.assertGreater(gateway.metric('failovers_total'), 0)
        self.assertRaisesRegex(Refusal, '^NOAUTH', stranger.call, 'GET', 'n')
        self.file('own', 'next\nsecond')
        gateway.until_logged('password_reloaded passwords=2')
        self.file('own', '')
        gateway.until_logged('password_reload_failed')
        self.assertEqual(gateway.metric('secret_files_unusable'), 1)
        replies = ask(gateway, 'GET n, AUTH secret, AUTH next, AUTH second')
        self.assertEqual([r.split()[0] for r in replies], ['-NOAUTH', '-WRONGPASS'] + ['+OK'] * 3)

    def test_unusable_options_stop_the_start(self):
        empty = self.enterContext(tempfile.NamedTemporaryFile()).name
        for options, variables, error in (
                (f'--password-file {empty}', {}, f'--password-file {empty} must have'),
                ('--cluster-password-file /none', {'PASSWORD': 'a'}, 'read --cluster-password-f'),
                ('--cluster-user app', {}, 'needs --password-file'),
                ('', {'CLUSTER_PASSWORD': 'a'}, 'needs --password-file'),
                ('', {'PASSWORD': 'a' * 4097}, 'more than 4096 bytes')):
            result = subprocess.run(
                [Path(PROGRAM).with_name('concordkv-gateway'), '--endpoints', '127.0.0.1:1',
                 *options.split()], env={PREFIX + k: v for k, v in variables.items()},
                capture_output=True, text=True, timeout=WAIT_S)
            self.assertEqual(result.returncode, 2)
            self.assertIn(error, result.stderr)

    def test_user_of_the_manual_clears_its_cache_and_no_more(self):
        rules = {re.search(r'ACL SETUSER shop on \S+ (.*)', (DOCS / page).read_text())[1]
                 for page in ('ACCESS.md', 'DEPLOYMENT.md', 'CONTAINERS.md')}
        self.assertEqual(len(rules), 1, rules)
        node = self.cluster('root').nodes[0]
        ask(node, 'AUTH root, ACL SETUSER shop on >pw ' + ' '.join(shlex.split(rules.pop())))
        app = self.enterContext(Connection(Gateway(self.c).port))
        app.call('AUTH', 'shop', 'pw')
        app.call('MSET', 'cache:a', 1, 'cache:b', 2, 'job', 3)
        self.assertEqual(app.call('DEL', *app.call('KEYS', 'cache:*')), 2)  # Nextcloud, Frappe
        self.assertEqual((app.call('FLUSHDB'), app.call('DBSIZE')), ('OK', 0))  # Magento
        for request in ('FLUSHALL', 'CONFIG SET maxmemory 1', 'ACL SETUSER shop +@all', 'MONITOR',
                        'CLIENT KILL TYPE pubsub'):
            self.assertRaisesRegex(Refusal, '^NOPERM', app.call, *request.split())


if __name__ == '__main__':
    unittest.main()
