#!/usr/bin/python3
"""The faces of ports: --present-as standalone and --listen-sentinel, and the tools on them."""
import os
import subprocess
import unittest

from testbed import (HOST, Cluster, Connection, Ctl, Node, Refusal, free_range, inline,
                     take_programs, until)

CTL, PROGRAM = take_programs()
# From the client port of a node to its other ports.
SENTINEL, EXTERNAL, EXTERNAL_SENTINEL = 1, 2, 4
PUBLISHED = 7000  # plus the number of a node


class FacedNode(Node):
    def __init__(self, *words):
        super().__init__(*words)
        self.port = free_range(EXTERNAL_SENTINEL + 1)
        self.address = f'{HOST}:{self.port}'

    def flags(self):
        return [*self.options, '--present-as', 'standalone',
                '--listen-sentinel', f'{HOST}:{self.port + SENTINEL}',
                '--listen-external', f'{HOST}:{self.port + EXTERNAL}',
                '--listen-external-sentinel', f'{HOST}:{self.port + EXTERNAL_SENTINEL}',
                '--advertise-external', ','.join(f'{i}=out:{PUBLISHED + i}' for i in (1, 2, 3))]

    def ask(self, *words, at=SENTINEL):
        with Connection(self.port + at) as connection:
            return connection.call(*words)


def fields(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


class Faces(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '2s', kind=FacedNode)
        cls.addClassCleanup(cls.cluster.close)

    def setUp(self):
        self.leader = self.cluster.start().leader()
        self.others = [node for node in self.cluster.nodes if node is not self.leader]
        self.follower = self.others[0]
        until(lambda: [fields(r)['flags'] for r in self.follower.ask(
            'SENTINEL', 'REPLICAS', 'concordkv')] == ['slave'] * 2, 'both replicas are up')

    def test_standalone_each_node_is_a_plain_master(self):
        for node in self.leader, self.follower:
            info = node.info()
            self.assertEqual(
                [info.get(name) for name in ('redis_mode', 'role', 'connected_slaves',
                                             'cluster_enabled', 'master_host', 'loading')],
                ['standalone', 'master', '0', '0', None, '0'])
            self.assertEqual(node.call('ROLE')[::2], ['master', []])
            self.assertEqual(fields(node.call('HELLO'))['mode'], 'standalone')
            self.assertEqual(
                node.inline('CLUSTER INFO', 'CLUSTER MEET a 1', 'SENTINEL masters', 'sentinel'),
                '-ERR This instance has cluster support disabled\r\n' * 2 +
                "-ERR unknown command 'SENTINEL', with args beginning with: 'masters' \r\n"
                "-ERR unknown command 'sentinel', with args beginning with: \r\n")
        with self.assertRaisesRegex(Refusal, 'set only one'):
            self.follower.call('CONFIG', 'SET', 'redirect', 'moved')

    def test_command_lists_only_what_the_port_has(self):
        for at, missing, present in (0, 'sentinel', 'get'), (SENTINEL, 'get', 'sentinel'):
            def command(*words):
                return self.follower.ask('COMMAND', *words, at=at)
            names = command('LIST')
            self.assertTrue(present in names and missing not in names)
            self.assertEqual([row[0] for row in command()], names)
            self.assertEqual(command('DOCS')[::2], names)
            self.assertEqual(command('COUNT'), len(names))
            self.assertEqual([row and row[0] for row in command('INFO', missing, 'x', present)],
                             [None, None, present])
        self.assertTrue(inline(self.follower.port + SENTINEL, 'HELLO 3', 'COMMAND DOCS get',
                               'COMMAND INFO get x').endswith('*0\r\n%0\r\n*2\r\n_\r\n_\r\n'))

    def test_sentinel_describes_itself_and_has_no_data(self):
        node = self.follower
        hello = fields(node.ask('HELLO'))
        self.assertEqual((hello['mode'], hello.get('role')), ('sentinel', None))
        self.assertEqual(node.ask('ROLE'), ['sentinel', ['concordkv']])
        lines = node.ask('INFO', 'all').splitlines()
        self.assertEqual([line for line in lines if line.startswith('#')],
                         ['# Server', '# Clients', '# Stats', '# CPU', '# Sentinel'])
        for line in ('redis_mode:sentinel', f'tcp_port:{node.port + SENTINEL}',
                     f'master0:name=concordkv,status=ok,address={self.leader.address},'
                     'slaves=2,sentinels=3'):
            self.assertIn(line, lines)
        for words in 'GET k', 'SET k', 'MULTI', 'ONCE t SET k v', 'CLUSTER INFO', 'SHUTDOWN':
            with self.assertRaisesRegex(Refusal, '^ERR unknown command'):
                node.ask(*words.split())
        with self.assertRaisesRegex(Refusal, 'Only HELLO messages'):
            node.ask('PUBLISH', 'c', 'm')

    def test_sentinel_names_data_ports_and_other_sentinels(self):
        def ports(kind, at, field='port'):
            return [int(fields(row)[field])
                    for row in self.follower.ask('SENTINEL', kind, 'concordkv', at=at)]
        rest = [node for node in self.cluster.nodes if node is not self.follower]
        self.assertEqual(ports('REPLICAS', SENTINEL), [node.port for node in self.others])
        self.assertEqual(ports('SLAVES', SENTINEL, 'master-port'), [self.leader.port] * 2)
        self.assertEqual(ports('SENTINELS', SENTINEL), [node.port + SENTINEL for node in rest])
        self.assertEqual(ports('SENTINELS', EXTERNAL_SENTINEL),
                         [PUBLISHED + node.number + EXTERNAL_SENTINEL - EXTERNAL for node in rest])
        self.assertEqual(
            self.follower.ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'concordkv',
                              at=EXTERNAL_SENTINEL), ['out', str(PUBLISHED + self.leader.number)])

    def test_sentinel_publishes_a_failure_and_the_return(self):
        def await_event(channel, text):
            while (event := listener.receive()[2:]) != [channel, text]:
                self.assertNotEqual(event[0], 'of-data')
        with Connection(self.follower.port + SENTINEL) as listener, \
                Connection(self.follower.port) as plain:
            listener.call('PSUBSCRIBE', '*')
            plain.call('PSUBSCRIBE', '*')
            self.leader.call('PUBLISH', 'of-data', 'm')
            self.assertEqual(plain.receive()[2:], ['of-data', 'm'])
            self.leader.kill()
            old, new = f'{HOST} {self.leader.port}', self.cluster.leader()
            replica = f'slave {self.leader.address} {old} @ concordkv {HOST} {new.port}'
            await_event('+sdown', f'master concordkv {old}')
            await_event('+odown', f'master concordkv {old} #quorum 2/2')
            await_event('+switch-master', f'concordkv {old} {HOST} {new.port}')
            await_event('+slave', replica)
            await_event('+sdown', replica)
            self.leader.start()
            await_event('-sdown', replica)
            self.assertEqual(plain.call('PING'), ['pong', ''])  # and no event before it

    def test_sentinel_failover_moves_the_leader(self):
        with self.assertRaisesRegex(Refusal, 'No such master'):
            self.follower.ask('SENTINEL', 'FAILOVER', 'other')
        self.assertEqual(self.follower.ask('SENTINEL', 'FAILOVER', 'concordkv'), 'OK')
        self.assertIsNot(self.cluster.leader(), self.leader)

    def test_application_cannot_cause_a_failover(self):
        self.leader.call(*'ACL SETUSER app on >pw ~* +@all -@dangerous +sentinel'.split())
        self.addCleanup(self.leader.call, 'ACL', 'DELUSER', 'app')
        with Connection(self.leader.port + SENTINEL) as c:
            c.call('AUTH', 'app', 'pw')
            with self.assertRaisesRegex(Refusal, '^NOPERM'):
                c.call('SENTINEL', 'FAILOVER', 'concordkv')

    def test_sentinel_port_has_only_its_own_clients(self):
        with Connection(self.leader.port) as c:
            c.call('CLIENT', 'SETNAME', 'worker')
            self.assertNotIn('worker', self.leader.ask('CLIENT', 'LIST'))
            self.leader.ask('CLIENT', 'KILL', 'TYPE', 'normal')
            self.assertEqual(c.call('PING'), 'PONG')

    def test_tools_find_the_cluster_from_one_port(self):
        for at in 0, SENTINEL:
            address = f'{HOST}:{self.follower.port + at}'
            ctl = Ctl(CTL, '--timeout', 60, at=[address])
            ctl('wait-healthy --nodes 3')
            self.assertEqual(ctl('leader --address').strip(), self.leader.address)
            ctl('put k', at)
            self.assertEqual(ctl('get k'), f'{at}\n')

    def test_local_up_with_a_password_has_sentinel_ports(self):
        port = free_range(3)
        ctl = Ctl(CTL, '--dir', self.cluster.dir / 'local', env={'CONCORDKV_PASSWORD': 'pw'})
        self.addCleanup(ctl.run, 'local down', code=None)
        ctl('local up --nodes 1 --timeout 60 --binary', PROGRAM, '--port', port, '--peer-port',
            port + 1, '--sentinel-port', port + 2, '--', '--bootstrap-wait-ms', 0)
        self.assertRegex(inline(port + 2, 'ROLE', 'AUTH pw', 'ROLE'),
                         r'^-NOAUTH .*\n\+OK\r\n\*2\r\n\$8\r\nsentinel')
        # The port with the data has kept its face.
        self.assertRegex(inline(port, 'AUTH pw', 'SENTINEL MYID', 'SENTINEL FAILOVER concordkv'),
                         r'\$40\r\n.*\n-ERR SENTINEL FAILOVER needs the port')

    def test_contradicting_options_are_rejected(self):
        for options, text in (
                ('--present-as standalone --redirect moved', 'set only one'),
                ('--listen-sentinel 127.0.0.2:6379', 'needs another port than --listen-client'),
                ('--listen-external-sentinel 127.0.0.1:1', 'needs --listen-external')):
            done = subprocess.run([PROGRAM, '--data-dir', os.devnull, *options.split()],
                                  capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 2)
            self.assertIn(text, done.stderr)

    def test_errors_are_counted_as_in_redis(self):
        node = self.leader
        node.inline('SET s v', 'CONFIG RESETSTAT')
        node.inline('NOSUCH', 'GET', 'LPUSH s a', 'SET s v EX x', 'MULTI', 'INCR s', 'GET s',
                    'EXEC', '''EVAL "redis.pcall('LLEN', 's') return 1" 0''',
                    '''EVAL "return redis.call('LLEN', 's')" 0''',
                    '''EVAL "return {err='A:#B c'}" 0''')
        info = node.info()
        self.assertEqual({name: n for name, n in info.items() if name.startswith('errorstat_')},
                         {'errorstat_ERR': 'count=4', 'errorstat_WRONGTYPE': 'count=3',
                          'errorstat_A__B': 'count=1'})
        self.assertEqual(info['total_error_replies'], '8')
        for name, counts in (('get', (1, 1, 0)), ('lpush', (1, 0, 1)), ('set', (1, 0, 1)),
                             ('eval', (3, 0, 2))):
            self.assertRegex(info[f'cmdstat_{name}'],
                             '^calls=%d,.*,rejected_calls=%d,failed_calls=%d$' % counts)
        node.inline(*(f'''EVAL "return {{err='E{i} x'}}" 0''' for i in range(140)))
        self.assertEqual(len(node.info('errorstats')), 128)
        self.assertEqual(node.info()['total_error_replies'], '148')
        node.call('CONFIG', 'RESETSTAT')
        self.assertEqual(node.info('errorstats'), {})

    def test_refused_write_counts_as_rejected(self):
        node = self.leader
        self.addCleanup(node.call, 'CONFIG', 'SET', 'memory-max', 0)
        node.inline('SET s v', 'CONFIG SET memory-max 1')

        def is_refused():
            node.call('CONFIG', 'RESETSTAT')
            return node.inline('SET t v').startswith('-OOM')
        until(is_refused)
        self.assertRegex(node.info()['cmdstat_set'], '^calls=0,.*rejected_calls=1,failed_calls=0$')

    def test_time_until_busy_has_the_names_of_redis(self):
        node = self.follower
        self.assertEqual(node.call('CONFIG', 'GET', 'lua-time-limit'), ['lua-time-limit', '5000'])
        self.assertEqual(node.call('CONFIG', 'SET', 'busy-reply-threshold', 5000), 'OK')
        with self.assertRaisesRegex(Refusal, 'script-timeout-ms'):
            node.call('CONFIG', 'SET', 'lua-time-limit', 10)


unittest.main()
