#!/usr/bin/python3
"""TLS on the client port, the secret on the peer port, and concordctl with both.
Arguments: concordctl concordkv."""
import contextlib
import hmac
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from testbed import Ctl, Node, free_port, take_programs, until

CTL, PROGRAM = take_programs()
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
WAIT_S = 30
TLS = '--tls-cert-file good/node.crt --tls-key-file good/node.key'
MUTUAL = TLS + ' --tls-client-ca-file good/ca.crt --password-file good/password'
SECRET = '--cluster-secret-file good/cluster-secret'
PART_OF_HELLO = b'\x16\x03\x01\x02\x00\x01'
ctl = Ctl(CTL, '--timeout', WAIT_S, stderr=subprocess.STDOUT)


def run(*words, **more):
    return subprocess.run(words, capture_output=True, text=True,
                          timeout=2 * WAIT_S, **more)


def expire(name):
    """Date a certificate of the good CA back."""
    Path('index').write_text('')
    Path('ca.conf').write_text('[c]\ndatabase=index\nserial=serial\npolicy=p\n'
                               'copy_extensions=copy\n[p]\ncommonName=supplied')
    run(*f'openssl req -new -key {name}.key -subj /CN=old -out old.csr '
        '-addext subjectAltName=IP:127.0.0.1'.split(), check=True)
    run(*'openssl ca -batch -config ca.conf -name c -md sha256 -rand_serial '
        '-outdir . -cert good/ca.crt -keyfile good/ca.key -in old.csr '
        '-startdate 200101000000Z -enddate 200102000000Z '
        f'-out {name}.crt'.split(), check=True)


def issue(name, issuer, days, extension):
    """A key and a certificate that expires in so many days, even negative."""
    Path('index').write_text('')
    ends = time.strftime('%y%m%d%H%M%SZ', time.gmtime(time.time() + days * 86400))
    run(*'openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes '
        f'-keyout {name}.key -subj /CN={name} -out new.csr -addext {extension}'.split(),
        check=True)
    run(*'openssl ca -batch -config ca.conf -name c -md sha256 -rand_serial -notext '
        f'-outdir . -cert {issuer}.crt -keyfile {issuer}.key -in new.csr '
        f'-startdate 200101000000Z -enddate {ends} -out {name}.crt'.split(), check=True)


def chain(name, ca_days, days=300, host='IP:127.0.0.1'):
    """The files of a node whose certificate is issued by the intermediate name-ca."""
    issue(f'{name}-ca', 'good/ca', ca_days,
          'basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign')
    issue(name, f'{name}-ca', days, f'subjectAltName={host}')
    return f'{name}.crt', f'{name}-ca.crt', f'{name}.key'


def setUpModule():
    folder = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(folder.cleanup)
    os.chdir(folder.name)
    for words in ('good', 'good --client app', 'good --client old', 'other',
                  'other --client app'):
        run(CERTIFICATES, *words.split(), check=True)
    expire('good/client-old')


def tcp(port, first=b''):
    s = socket.create_connection(('127.0.0.1', port), WAIT_S)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.sendall(first)
    return s


def tls(port, ca='good', cert=None, version=None):
    context = ssl.create_default_context(cafile=f'{ca}/ca.crt')
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    if cert:
        context.load_cert_chain(cert + '.crt', cert + '.key')
    if version:
        context.set_ciphers('ALL:@SECLEVEL=0')
        context.minimum_version = context.maximum_version = version
    return context.wrap_socket(tcp(port), server_hostname='127.0.0.1',
                               suppress_ragged_eofs=False)


def ask(s, line):
    s.sendall(line.encode() + b'\r\n')
    return s.recv(65536).decode().split('\r\n')[-2]


def log_in(s):
    reply = ask(s, 'AUTH ' + Path('good/password').read_text().strip())
    assert reply == '+OK', reply
    return s


def replace(path, *sources):
    Path('new').write_text(''.join(Path(s).read_text() for s in sources))
    os.replace('new', path)


def n_files(node):
    return len(os.listdir(f'/proc/{node.process.pid}/fd'))


def stop(node):
    if node.process.returncode is None:
        node.stop(limit_s=WAIT_S)


class Case(unittest.TestCase):
    def node(self, options, number=1, peers=None):
        node = self.enterContext(Node(PROGRAM, tempfile.mkdtemp(dir='.'), number))
        peers = peers or [node.peer_port]
        node.start('--initial-cluster',
                   ','.join(f'{i + 1}=127.0.0.1:{p}' for i, p in enumerate(peers)),
                   '--listen-peer', f'127.0.0.1:{peers[number - 1]}', '--request-timeout-ms', 30000,
                   '--drain-timeout-ms', 0, *options.split())
        node.peer_port = peers[number - 1]
        self.addCleanup(stop, node)
        until(lambda: 'node_started' in node.logged() or node.process.poll(), f'{node} starts')
        return node


class Start(Case):
    def test_unusable_options_are_reported(self):
        Path('short').write_text('secret\n')
        Path('empty').touch()
        replace('three', *['good/cluster-secret'] * 3)
        taken = socket.create_server(('127.0.0.1', 0))
        for options, text in (
                (f'--listen-peer 0.0.0.0:{free_port()}', '--protected-mode no'),
                ('--cluster-secret-file none', 'cannot read none'),
                ('--cluster-secret-file short', 'at least 32'),
                ('--cluster-secret-file three', 'one or two'),
                ('--cluster-secret-file empty', 'one or two'),
                ('--tls-cert-file good/node.crt', 'needs both'),
                ('--tls-client-ca-file good/ca.crt', 'needs both'),
                (TLS + ' --tls-key-file other/node.key', 'mismatch'),
                (TLS + ' --tls-cert-file short', 'cannot use short'),
                (TLS + ' --tls-client-ca-file good/ca.crt', 'needs --password-file'),
                (MUTUAL + ' --tls-client-ca-file short', 'cannot use short'),
                (f'{TLS} {SECRET} --listen-client 127.0.0.1:'
                 f'{taken.getsockname()[1]}', 'in use')):
            node = self.node(options)
            self.assertIn(text, node.logged())
            self.assertTrue(node.process.returncode)
            self.assertFalse(node.dir.exists())

    def test_open_peer_port_with_secret_succeeds(self):
        node = self.node(f'{SECRET} --listen-peer 0.0.0.0:{free_port()}')
        self.assertIn('node_started', node.logged())


class Clients(Case):
    def test_rediss_url_uses_tls(self):
        url = f'-e rediss://127.0.0.1:{self.node(TLS).port}'.split()
        self.assertIn('check --cacert', run(CTL, *url, 'status').stderr)
        trusting = {**os.environ, 'SSL_CERT_FILE': 'good/ca.crt'}
        self.assertEqual(run(CTL, *url, 'put', 'k', 'v', env=trusting).returncode, 0)

    def test_client_without_current_tls_is_rejected(self):
        node = self.node(TLS)
        self.assertIn('-DENIED', ask(tcp(node.port), 'PING'))
        self.assertIn('requires TLS', ctl('get k', at=[node], code=3))
        with self.assertRaisesRegex(ssl.SSLError, 'ALERT_PROTOCOL_VERSION'):
            tls(node.port, version=ssl.TLSVersion.TLSv1_1)
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            self.assertEqual(ask(tls(node.port, version=version), 'PING'), '+PONG')
        done = run(*f'redis-cli --tls --cacert good/ca.crt -p {node.port} '
                   'set k v'.split())
        self.assertEqual(done.stdout, 'OK\n')

    def test_wrong_client_certificate_is_rejected(self):
        node = self.node(MUTUAL)
        self.assertIn('certificate required', ctl('--cacert good/ca.crt get k', at=[node], code=3))
        for name, code, text in (('other/client-app', 3, 'unknown ca'),
                                 ('good/client-old', 3, 'certificate expired'),
                                 ('good/node', 3, 'unsupported certificate'),
                                 ('good/client-app', 0, 'OK')):
            self.assertIn(text, ctl(
                f'--cacert good/ca.crt --cert {name}.crt --key {name}.key '
                '--password-file good/password put k v',
                at=[node], code=code))
        node.until_logged('tls_refused port=client', 4)
        client = log_in(tls(node.port, cert='good/client-app'))
        client.sendall(b'INFO stats\r\n')
        self.assertRegex(client.recv(65536), rb'(?s)tls_refused_clients:[1-9].*'
                         rb'tls_certificate_expiry_time:\d{10}\r')
        with self.assertRaises(OSError):
            tls(node.port, version=ssl.TLSVersion.TLSv1_2)

    def test_refusals_and_expiry_are_in_metrics(self):
        port = free_port()
        node = self.node(f'{TLS} {SECRET} --listen-http 127.0.0.1:{port}')
        for refusing in node.port, node.peer_port, node.peer_port:
            tcp(refusing, b'PING\r\n').recv(1)
        node.until_logged('tls_refused', 3)
        expiry = ssl.cert_time_to_seconds(tls(node.port).getpeercert()['notAfter'])
        page = tcp(port, b'GET /metrics HTTP/1.0\r\n\r\n').makefile().read()
        for line in ('refused_total{port="client"} 1', 'refused_total{port="peer"} 2',
                     f'certificate_expiry_timestamp_seconds {expiry}'):
            self.assertIn(f'\nconcordkv_tls_{line}\n', page)

    def test_wrong_node_certificate_is_rejected(self):
        node = self.node(TLS)
        self.assertIn('check --cacert', ctl('--cacert other/ca.crt status', at=[node], code=3))
        self.assertIn('check --cacert', ctl('--tls status', at=[node], code=3))
        ctl(f'--cacert good/ca.crt -e localhost:{node.port} put k v', at=[node])
        address = f'127.0.0.2:{free_port()}'
        node = self.node(f'{TLS} --listen-client {address}')
        self.assertIn('mismatch', ctl(
            f'--cacert good/ca.crt -e {address} get k', at=[node], code=3))
        node = self.node(TLS.replace('node', 'client-old'))
        self.assertIn('renew', ctl('--cacert good/ca.crt get k', at=[node], code=3))

    def test_only_valid_certificate_is_reloaded(self):
        nodes = {}
        for name in 'other/node', 'good/client-old', 'broken':
            file = f'both-{len(nodes)}'
            replace(file, 'good/node.crt', 'good/node.key')
            node = self.node(f'--tls-cert-file {file} --tls-key-file {file}')
            nodes[name] = node, tls(node.port)
            replace(file, *(('other/node.crt', 'good/node.key')
                            if name == 'broken' else (name + '.crt', name + '.key')))
        for name, (node, earlier) in nodes.items():
            valid = name == 'other/node'
            node.until_logged('tls_reloaded' if valid else 'tls_reload_failed')
            for s in earlier, tls(node.port, 'other' if valid else 'good'):
                self.assertEqual(ask(s, 'PING'), '+PONG')

    def test_expiry_of_an_intermediate_counts(self):
        replace('chain', *chain('soon', ca_days=3))
        node = self.node('--tls-cert-file chain --tls-key-file chain')
        node.until_logged('tls_certificate_expiring')
        client = tls(node.port)
        client.sendall(b'INFO stats\r\n')
        expiry = int(client.recv(65536).split(b'tls_certificate_expiry_time:')[1][:10])
        self.assertAlmostEqual((expiry - time.time()) / 86400, 3, delta=0.1)
        replace('chain', *chain('late', ca_days=-1))
        node.until_logged('a CA certificate in chain has expired')
        ctl('--cacert good/ca.crt put k v', at=[node])

    def test_expired_intermediate_does_not_block_a_renewal(self):
        replace('crossed', *chain('first', ca_days=-1, days=1))
        node = self.node('--tls-cert-file crossed --tls-key-file crossed')
        replace('crossed', *chain('second', ca_days=-1))
        node.until_logged('tls_reloaded')

    def test_intermediate_is_trusted_without_its_root(self):
        replace('partial', *chain('one', ca_days=100))
        chain('another', ca_days=100)
        node = self.node('--tls-cert-file partial --tls-key-file partial')
        ctl('--cacert one-ca.crt put k v', at=[node])
        self.assertIn('check --cacert', ctl('--cacert another-ca.crt put k v', at=[node], code=3))

    def test_certificate_with_only_a_dns_name_succeeds(self):
        replace('dns', *chain('company', ca_days=100, host='DNS:kv1.example'))
        node = self.node('--tls-cert-file dns --tls-key-file dns')
        self.assertIn('--tls-name', ctl('--cacert company-ca.crt put k v', at=[node], code=3))
        ctl('--cacert company-ca.crt --tls-name kv1.example put k v', at=[node])
        ctl('--cacert good/ca.crt get k', at=[node], env={'CONCORDKV_TLS_NAME': 'kv1.example'})
        self.assertIn('mismatch', ctl(
            '--cacert good/ca.crt --tls-name kv2.example get k', at=[node], code=3))

    def test_health_check_of_the_image_succeeds_until_the_node_stops(self):
        replace('own', *chain('inner', ca_days=100, host='DNS:kv1.example'))
        http = f'127.0.0.1:{free_port()}'
        node = self.node(f'--tls-cert-file own --tls-key-file own --listen-http {http}')
        common = dict(os.environ, PATH=f'{Path(CTL).parent}:{os.environ["PATH"]}',
                      CONCORDKV_LISTEN_CLIENT=f'0.0.0.0:{node.port}',
                      CONCORDKV_ADVERTISE_CLIENT='kv1.example:6379',
                      CONCORDKV_TLS_CERT_FILE='own')
        for is_up in True, False:
            for more in ({}, {'CONCORDKV_CACERT': 'inner-ca.crt'},
                         {'CONCORDKV_LISTEN_HTTP': http})[0 if is_up else 2:]:
                done = run(CERTIFICATES.parent / 'internal/image-health', env=common | more)
                self.assertEqual(done.returncode, 0 if is_up else 1, done.stderr)
            stop(node)

    def test_unfinished_handshakes_are_bounded(self):
        node = self.node(TLS + ' --max-clients 1')
        before = n_files(node)
        flood = [tcp(node.port, PART_OF_HELLO) for _ in range(500)]
        client = tls(node.port)
        self.assertEqual(ask(client, 'SET k v'), '+OK')
        self.assertLess(n_files(node), before + 256 + 16)
        self.assertEqual(flood[0].recv(1), b'')
        self.assertLess(node.logged().count('tls_refused'), 100)
        self.assertIn(b'max number of clients', tls(node.port).recv(100))

    def test_stop_answers_and_ends_tls(self):
        node = self.node(TLS + ' --drain-timeout-ms 30000')
        client = tls(node.port)
        self.assertEqual(ask(client, 'SET n 0'), '+OK')
        client.sendall(b'INCR n\r\n' * 1000)
        stop(node)
        self.assertTrue(client.makefile('rb').read().endswith(b':1000\r\n'))


class Login(Case):
    def test_rejected_login_is_reported_by_each_verb(self):
        node = self.node(TLS + ' --password-file good/password')
        Path('one.tsv').write_text('k\tv\n')
        for verb in ('put k v', 'scan', 'status', 'stats --interval 1ms', 'leader',
                     'wait-healthy', 'member list', 'config get sync', 'usage',
                     'top --interval 1ms',
                     'import one.tsv', 'export all.tsv', 'backup copy'):
            verb = '--cacert good/ca.crt ' + verb
            self.assertIn('set --password-file', ctl(verb, at=[node], code=3))
            self.assertIn('WRONGPASS', ctl(
                verb, at=[node], code=3, env={'CONCORDKV_PASSWORD': 'wrong'}))
            ctl(verb + ' --password-file good/password', at=[node])

    def test_certificate_logs_in_as_its_user(self):
        node = self.node(MUTUAL)
        app = ('--cacert good/ca.crt --cert good/client-app.crt '
               '--key good/client-app.key ')
        admin = app + '--password-file good/password exec ACL SETUSER '
        self.assertIn('NOAUTH', ctl(app + 'put app:1 v', at=[node], code=3))
        ctl(admin + 'app on ~app:* +@read +@write', at=[node])
        ctl(app + 'put app:1 v', at=[node])
        self.assertIn('NOPERM', ctl(app + 'put other v', at=[node], code=3))
        self.assertIn('NOPERM', ctl(app + 'status', at=[node], code=3))
        ctl(admin + 'second on >word ~other +set', at=[node])
        ctl(app + '--user second put other v', at=[node], env={'CONCORDKV_PASSWORD': 'word'})
        ctl(admin + 'app off', at=[node])
        self.assertIn('NOAUTH', ctl(app + 'get app:1', at=[node], code=3))

    def test_certificate_without_user_has_the_limits_before_a_login(self):
        node = self.node(MUTUAL + ' --max-clients 4')
        silent = [tls(node.port, cert='good/client-app') for _ in range(8)]
        admin = log_in(tls(node.port, cert='good/client-app'))
        self.assertEqual(ask(silent[-1], 'PING')[:7], '-NOAUTH')
        for rules, reply in ('off', 'Protocol error'), ('on ~* +set', '+OK'):
            ask(admin, 'ACL SETUSER app ' + rules)
            self.assertIn(reply, ask(tls(node.port, cert='good/client-app'),
                                     'SET k ' + 'x' * 30000))

    def test_small_records_before_a_login_are_limited(self):
        client = tls(self.node(MUTUAL).port, cert='good/client-app')
        with contextlib.suppress(OSError):
            for _ in range(3200):  # of 23 bytes each
                client.send(b' ')
        self.assertIn(b'too many bytes', client.recv(100))


class Peers(Case):
    def test_node_without_the_secret_is_rejected(self):
        peers = [free_port() for _ in range(3)]
        nodes = [self.node(options, i + 1, peers) for i, options in
                 enumerate((SECRET, SECRET.replace('good', 'other'), ''))]
        nodes[0].until_logged('psk identity not found')
        nodes[1].until_logged('reason=wrong_secret')
        nodes[2].until_logged('requires its secret')
        nodes[2].until_logged('has no --cluster-secret-file')
        for node in nodes:
            self.assertNotIn('peer_connected', node.logged())

    def test_certificate_is_rejected_in_both_directions(self):
        impostor = socket.create_server(('127.0.0.1', 0))
        impostor.settimeout(WAIT_S)
        node = self.node(f'{SECRET} {MUTUAL}', 1,
                         [free_port(), impostor.getsockname()[1]])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain('good/node.crt', 'good/node.key')
        with self.assertRaises(OSError):
            context.wrap_socket(impostor.accept()[0], server_side=True)
        for cert in None, 'good/client-app', 'good/client-old', 'good/node':
            for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
                with self.assertRaisesRegex(ssl.SSLError, 'ALERT'):
                    tls(node.peer_port, cert=cert, version=version)

    def test_handshake_of_peer_survives_flood(self):
        """The test relays a handshake, and floods the port in its middle."""
        node = self.node(SECRET)
        relay = socket.create_server(('127.0.0.1', 0))
        relay.settimeout(WAIT_S)
        self.node(SECRET, 2, [relay.getsockname()[1], free_port()])
        before = n_files(node)
        peer = relay.accept()[0]
        hello = peer.recv(65536)
        forged = tcp(node.peer_port, hello[:-1] + bytes([hello[-1] ^ 1]))
        self.assertEqual(forged.recv(1), b'\x15')  # an alert
        onward = tcp(node.peer_port, hello)
        peer.sendall(onward.recv(65536))
        records = peer.makefile('rb')
        finished = b''
        for _ in 'change of cipher', 'finished', 'hello of the node':
            header = records.read(5)
            finished += header + records.read(int.from_bytes(header[3:], 'big'))
        flood = [tcp(node.peer_port, PART_OF_HELLO) for _ in range(300)]
        self.assertEqual(flood[200].recv(1), b'')
        self.assertLess(n_files(node), before + 64 + 16)
        onward.sendall(finished)
        node.until_logged('peer_refused peer=2')  # so it has passed TLS

    def test_second_secret_is_accepted_after_reload(self):
        old, new = 'good/cluster-secret', 'other/cluster-secret'
        peers = [free_port(), free_port()]
        shutil.copy(old, 'secret-1')
        replace('secret-2', new, old)
        nodes = [self.node(f'--cluster-secret-file secret-{n}', n, peers)
                 for n in (1, 2)]
        nodes[1].until_logged('reason=wrong_secret')
        replace('secret-1', old, new)
        nodes[0].until_logged('peer_connected')

    def test_secret_with_byte_order_mark_is_accepted(self):
        """Each node offers its key as release 0.2 derives it, with the mark."""
        secret, mark = Path('good/cluster-secret').read_bytes().strip(), b'\xef\xbb\xbf'
        Path('marked').write_bytes(mark + secret + b'\r\n\r\n')
        files = {'marked': mark + secret, 'good/cluster-secret': secret}
        for name, word in files.items():
            peer = self.enterContext(socket.create_server(('127.0.0.1', 0)))
            peer.settimeout(WAIT_S)
            self.node(f'--cluster-secret-file {name}', 1,
                      [free_port(), peer.getsockname()[1]])
            self.assertIn(hmac.digest(word, b'concordkv peer identity', 'sha256'),
                          peer.accept()[0].recv(65536))
        peers = [free_port(), free_port()]
        for node in [self.node(f'--cluster-secret-file {name}', n, peers)
                     for n, name in enumerate(files, 1)]:
            node.until_logged('peer_connected')
            self.assertNotIn('wrong_secret', node.logged())

    def test_large_values_survive_loss_of_a_node(self):
        peers = [free_port() for _ in range(3)]
        nodes = [self.node(f'{SECRET} {TLS}', n, peers) for n in (1, 2, 3)]
        lines = [f'k{i}\t{os.urandom(size).hex()}\n'
                 for i, size in enumerate([3000000, 8192] + [50] * 2000)]
        Path('in.tsv').write_text(''.join(lines))
        ctl('--cacert good/ca.crt import in.tsv', at=[nodes[0]])
        nodes[0].kill()
        ctl('--cacert good/ca.crt export out.tsv', at=[nodes[1]])
        self.assertTrue(sorted(open('out.tsv')) == sorted(lines))
        ctl('--cacert good/ca.crt backup archive', at=[nodes[1]])


unittest.main(warnings='ignore')
