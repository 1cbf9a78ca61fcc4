#!/usr/bin/python3
"""--listen-http of a real cluster, for Prometheus, probes and hostile clients,
and the files of monitoring/. Argument: concordkv."""
import contextlib
import json
import os
import pathlib
import random
import re
import socket
import subprocess
import unittest

from testbed import HOST, Cluster, Node, take_programs, until

PROGRAM, = take_programs(1)
FILES = pathlib.Path(__file__).resolve().parents[2] / 'monitoring'
WAIT_S = 30
CONNECTIONS_MAX = 16
NODES = {}


def connect(port):
    return socket.create_connection((HOST, port), WAIT_S)


def exchange(port, request):
    """Everything that is received until the node closes the connection."""
    reply = b''
    with connect(port) as s, contextlib.suppress(ConnectionError):
        s.sendall(request)
        while part := s.recv(65536):
            reply += part
    return reply


def ask(node, line):
    return NODES[node].inline(line)


def get(node, path, method='GET'):
    status, _, text = NODES[node].page(path, method)
    return status, text


def metrics(node):
    pairs = [line.removeprefix('concordkv_').split(' ') for line in
             get(node, '/metrics')[1].splitlines() if line[0] != '#']
    assert len(dict(pairs)) == len(pairs), 'a series is repeated'
    return {name: float(value) for name, value in pairs}


class Monitoring(unittest.TestCase):
    @classmethod
    def start(cls, *nodes):
        for node in nodes:
            NODES[node].start(stderr=None)
        until(lambda: get(1, '/readyz') == get(2, '/readyz') == (200, 'ok\n'))

    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(
            Cluster(None, PROGRAM, 2, '--log-level', 'error', '--election-timeout-ms', 2000))
        cls.dir = str(cluster.dir)
        NODES.update(enumerate(cluster.nodes, 1))
        cls.start(1, 2)

    @classmethod
    def tearDownClass(cls):
        with connect(NODES[1].http_port):  # does not delay the stop
            NODES[1].stop(limit_s=WAIT_S)
        NODES[2].stop(limit_s=WAIT_S)

    def test_metrics_count_requests(self):
        before = metrics(1)
        ask(1, 'SET a 1\r\nSET b 2\r\nGET a')
        after = metrics(1)
        for name, n in {'requests_total{kind="write"}': 2, 'keys': 2,
                        'request_duration_seconds_count{kind="write"}': 2,
                        'request_duration_seconds_count{kind="read"}': 1,
                        'commands_total{command="get"}': 1}.items():
            self.assertEqual(after[name] - before.get(name, 0), n, name)
        self.assertEqual(after['peer_connected{peer="2"}'], 1)
        lag = 'replication_lag_seconds_count'
        self.assertGreater(after[lag] + metrics(2)[lag], 0)

    def test_metrics_pass_promtool(self):
        for node in NODES:
            subprocess.run(['promtool', 'check', 'metrics'], check=True,
                           input=get(node, '/metrics')[1], text=True)

    def test_alerts_pass_promtool(self):
        tests = 'alerts_test.yml alerts_slow_test.yml'
        for words in 'check config prometheus.yml', f'test rules {tests}':
            subprocess.run(['promtool', *words.split()], check=True, cwd=FILES)
        self.assertEqual(*({name for f in files.split()
                            for name in re.findall(r'ConcordKV\w+', (FILES / f).read_text())}
                           for files in ('alerts.yml', tests)))

    def test_configuration_for_a_backup_adds_only_its_label(self):
        plain, backup = ((FILES / name).read_text().partition('global:')[2]
                         for name in ('prometheus.yml', 'prometheus.backup.yml'))
        self.assertEqual(backup, re.sub(r'instance: node\d', r'\g<0>, backup: continuous', plain))
        self.assertNotEqual(backup, plain)

    def test_dashboard_queries_pass_promtool(self):
        text = (FILES / 'dashboard.json').read_text()
        panels = json.loads(text.replace('$__rate_interval', '1m'))['panels']
        rules = [{'record': f'panel{p["id"]}{t["refId"]}', 'expr': t['expr']}
                 for p in panels for t in p['targets']]
        path = pathlib.Path(self.dir, 'rules.yml')
        path.write_text(json.dumps({'groups': [{'name': 'a', 'rules': rules}]}))
        subprocess.run(['promtool', 'check', 'rules', path], check=True)

    def test_metrics_of_dashboard_and_alerts_exist(self):
        used = {name for f in ('alerts.yml', 'dashboard.json')
                for name in re.findall(r'concordkv_(\w+)', (FILES / f).read_text())}
        leader = until(lambda: [m for m in map(metrics, NODES)
                                if 'peer_lag_entries' in str(m)])[0]
        served = {name.split('{')[0] for name in leader}
        # tls.py checks this one, and test_gateway_operation.py those of a gateway.
        self.assertEqual({name for name in used - served if not name.startswith('gateway_')},
                         {'tls_certificate_expiry_timestamp_seconds'})

    def test_pages_show_no_data(self):
        ask(1, 'CLIENT SETNAME hidden\r\nSET hidden hidden\r\nhidden')
        for path in '/metrics', '/livez', '/readyz', '/hidden':
            page = get(1, path)[1]
            for text in 'hidden', self.dir, HOST:
                self.assertNotIn(text, page)

    def test_slowlog_has_no_passwords(self):
        for line in ('SLOWLOG RESET',  # a slow SET of another test may be there
                     'CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1024',
                     'AUTH hidden', 'HELLO 2 AUTH default hidden',
                     'ACL SETUSER u >hidden', 'CONFIG SET requirepass hidden',
                     'DEL shown'):
            ask(1, line)
        entries = ask(1, 'SLOWLOG GET -1')
        self.assertIn('shown', entries)
        self.assertNotIn('hidden', entries)
        self.assertNotIn('SETUSER', entries)

    def test_slowlog_without_admin_rights_is_denied_and_counted(self):
        ask(2, 'ACL SETUSER app on >word ~* +@all -@admin')
        until(lambda: ask(2, 'AUTH app word').startswith('+OK'))
        for words in 'GET', 'LEN', 'RESET':
            self.assertIn('-NOPERM', ask(2, f'AUTH app word\r\nSLOWLOG {words}'))
        self.assertEqual(metrics(2)['denied_requests_total{reason="command"}'], 3)

    def test_node_without_majority_is_live_and_not_ready(self):
        NODES[2].stop(limit_s=WAIT_S)
        until(lambda: get(1, '/readyz')[1].startswith('no_leader: '))
        self.assertEqual(get(1, '/readyz', 'HEAD'), (503, ''))
        self.assertEqual(get(1, '/livez?verbose'), (200, 'ok\n'))
        self.assertEqual(metrics(1)['ready'], 0)
        until(lambda: metrics(1)['peer_connected{peer="2"}'] == 0)
        self.start(2)

    def test_port_in_use_is_reported(self):
        node = self.enterContext(Node(PROGRAM, self.dir, 3, *NODES[1].options))
        result = subprocess.run(node.command(), capture_output=True, timeout=WAIT_S)
        self.assertIn(b'--listen-http: cannot listen', result.stderr)
        self.assertFalse(node.dir.exists())

    def test_hostile_requests_are_rejected(self):
        self.assertEqual(get(1, '/../identity')[0], 404)
        self.assertEqual(get(1, '/metrics', 'POST')[0], 405)
        head = b'GET /metrics HTTP/1.1\r\nHost: a\r\n'
        for request in (b'GET /' + b'a' * 10**6, head + b'A: b\r\n' * 10**5,
                        head + b'Cookie: ' + b'a=b;' * 3000 + b'\r\n\r\n',
                        b'\r\n' * 10**5, random.Random(1).randbytes(10**5),
                        b'*2\r\n$3\r\nGET\r\n$1\r\na\r\n',
                        b'PUT / HTTP/1.0\r\nContent-Length: 9999999999\r\n\r\n'):
            self.assertNotIn(b' 200 ', exchange(NODES[1].http_port, request)[:20])
        pipeline = exchange(NODES[1].http_port, (head + b'\r\n') * 100)
        self.assertEqual(pipeline.count(b'HTTP/1.1 200'), 1)

    def test_idle_connections_are_limited_and_lock_nobody_out(self):
        files = f'/proc/{NODES[1].process.pid}/fd'
        before = len(os.listdir(files))
        for _ in range(10 * CONNECTIONS_MAX):
            self.enterContext(connect(NODES[1].http_port)).sendall(b'GET /met')
        self.assertEqual(get(1, '/livez'), (200, 'ok\n'))
        self.assertLess(len(os.listdir(files)), before + 2 * CONNECTIONS_MAX)
        self.assertIn('+PONG', ask(1, 'PING'))


unittest.main()
