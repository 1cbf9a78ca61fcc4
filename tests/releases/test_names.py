#!/usr/bin/python3
"""Every name of the last release still works.

Arguments: the build directory, concordkv-bench, concordkv-check."""
import re
import shutil
import socket
import sys
import tempfile
import time
import unittest
from pathlib import Path

import launcher
import names
import volumes
from nodes import (HERE, HTTP_PORT, PEER_PORT, RELEASES, WAIT_S, Cluster, Refusal, encode, run,
                   running, until)

BUILD, *BENCHMARKS = (Path(sys.argv.pop(1)).resolve() for _ in range(3))
PROGRAMS = BUILD / 'bin'
CTL = PROGRAMS / 'concordctl'
# With --match, these verbs have another first error after they have read all options.
AFTER_OPTIONS = {'del': "--endpoints: '1' is not", 'watch': 'either PREFIX or --match'}
OF_PEERS = 'SECRET|PEER|JOIN'  # variables of the launcher
# The import does not get those of its port; cluster/test_takeover checks that port.
OF_PORT = 'ANSWER_LOADING|TLS|UNIX_SOCKET'


def promised(kind):
    found = {line for line in (RELEASES[-1] / 'names.txt').read_text().splitlines()
             if re.match(f'({kind}) ', line)}
    assert found, f'the last release has no name of the kind {kind}'
    return found


class Names(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def assert_offers(self, kind, found):
        self.assertEqual(sorted(promised(kind) - found), [], 'these are missing')

    def test_library_has_symbols_constants_and_layout(self):
        self.assert_offers('symbol', names.of_symbols(BUILD))
        found = names.of_header(HERE.parents[1], {line.split()[1] for line in promised('c')})
        self.assert_offers('c', found)

    def test_benchmarks_have_flags(self):
        self.assert_offers('concordkv-bench|concordkv-check', names.of_benchmarks(BENCHMARKS))

    def test_verbs_take_options(self):
        options = [line.split(' --') for line in promised('option')]
        for verb in sorted(line[len('verb '):] for line in promised('verb')):
            # A wrong number of arguments is reported last, and runs nothing.
            usage = re.search('^usage:.*', run(CTL, *verb.split(), '--help').stdout, re.M)[0]
            wrong = (['x'] if '[-- ' in usage else
                     [] if '...' in usage.removesuffix('[OPTION...]') else ['--', 'x', 'x', 'x'])
            # An option takes one value, so each further choice needs another call.
            left = [f'--{option}'.split() for name, option in options if name == f'option {verb}']
            for _ in range(len(left) + 1):
                given = {words[0].split('=')[0]: words for words in left}.values()
                done = run(CTL, *verb.split(), *sum(given, []), *wrong, check=False)
                wanted = AFTER_OPTIONS.get(verb, '(missing|unexpected) argument')
                self.assertRegex(done.stderr, wanted, verb)
                if not (left := [words for words in left if words not in given]):
                    break

    def test_node_takes_flags_and_variables(self):
        pairs = [line[len('flag '):].split('=', 1) for line in promised('flag')]
        flags = [f'--{name}={value}' for name, value in pairs]
        env = {'CONCORDKV_' + name.upper().replace('-', '_'): value for name, value in pairs}
        with Cluster(PROGRAMS, self.dir, 3, n_nodes=1) as cluster:
            cluster.start(1, *flags, '--bootstrap-wait-ms=0', env=env)
            cluster.wait_healthy()
            cluster.stop(1)
            self.assertNotIn('unknown_variable', cluster.log(1))

    def test_gateway_reads_flags_and_variables(self):
        """An invalid value shows that an option is read. Any --tls-name is valid, and is sent."""
        program = PROGRAMS / 'concordkv-gateway'
        for _, name, *_ in map(str.split, sorted(promised('gateway-flag'))):
            value = 'kv.invalid' if name == 'tls-name' else str(self.dir / ('x' * 300))
            variable = 'CONCORDKV_GATEWAY_' + name.upper().replace('-', '_')
            for flags, env in ([f'--{name}={value}'], {}), ([], {variable: value}):
                node = self.enterContext(socket.create_server(('127.0.0.1', 0)))
                node.settimeout(WAIT_S)
                env = {'CONCORDKV_GATEWAY_ENDPOINTS': f'127.0.0.1:{node.getsockname()[1]}',
                       'CONCORDKV_GATEWAY_LISTEN': f'127.83.3.9:{HTTP_PORT}', **env}
                if name == 'unix-socket-mode':
                    env['CONCORDKV_GATEWAY_UNIX_SOCKET'] = str(self.dir / 'socket')
                if name == 'tls-name':
                    with running(program, *flags, '--log-level=error', env=env), \
                            node.accept()[0] as link:
                        self.assertIn(value.encode(), link.recv(4096))
                else:
                    done = run(program, *flags, env=env, check=False)
                    self.assertEqual(done.returncode, 2, name)
                    self.assertNotIn('is not an option', done.stderr)

    def test_launcher_takes_directives(self):
        with Cluster(PROGRAMS, self.dir, launcher.NET) as cluster:
            launcher.check_directives(cluster, promised('directive'))

    def test_launcher_reads_passwords_and_endpoints(self):
        variables = {line.split()[1] for line in promised('launcher-variable')}
        passwords = sorted(name for name in variables if 'PASSWORD' in name)
        self.assertIn('CONCORDKV_ENDPOINTS', variables)
        (self.dir / 'password').write_text('secret')
        with Cluster(PROGRAMS, self.dir, launcher.NET, n_nodes=1) as cluster:
            cluster.start(1, '--bootstrap-wait-ms=0', env={'CONCORDKV_PASSWORD': 'inner'})
            node = self.enterContext(cluster.client(1))
            node('AUTH', 'inner')
            for name in passwords:
                env = {name: str(self.dir / 'password') if name.endswith('_FILE') else 'secret'}
                if 'GATEWAY' in name:
                    env |= {'CONCORDKV_ENDPOINTS': cluster.endpoints(),
                            'CONCORDKV_GATEWAY_CLUSTER_PASSWORD': 'inner'}
                with launcher.started(cluster, name, env=env) as server, \
                        launcher.connect(server) as client:
                    self.assertRaisesRegex(Refusal, 'NOAUTH', client, 'GET', name)
                    until(lambda: client('AUTH', 'secret') and client('SET', name, 1))
                self.assertEqual(node('EXISTS', name), 'GATEWAY' in name, name)

    def test_launcher_passes_variables_to_its_import(self):
        """An invalid value shows that the node of the import has read it."""
        variables = {line.split()[1] for line in promised('launcher-variable')
                     if not re.search(f'PASSWORD|ENDPOINTS|{OF_PORT}|{OF_PEERS}', line)}
        with Cluster(PROGRAMS, self.dir, launcher.NET) as cluster:
            for name in sorted(variables):
                (self.dir / name).mkdir()
                (self.dir / name / 'appendonly.aof').write_bytes(encode('SET', 'k', 1))
                with launcher.started(cluster, name, '--appendonly', 'yes',
                                      env={name: '/' * 300}) as server:
                    self.assertNotEqual(server.process.wait(WAIT_S), 0, name)
                self.assertIn(name, server.logged())
                if name != 'CONCORDKV_MEMORY_MAX':  # it is compared with the imported data
                    self.assertFalse((self.dir / name / launcher.MARK).exists(), name)

    def test_launcher_reads_variables_of_peers(self):
        """The value is invalid for each. A valid secret opens the port for peers."""
        with Cluster(PROGRAMS, self.dir, launcher.NET) as cluster:
            for _, name in map(str.split, sorted(promised('launcher-variable'))):
                if re.search(OF_PEERS, name):
                    env = {**({} if 'SECRET' in name else volumes.SECRETS),
                           'CONCORDKV_LISTEN_PEER': f'{cluster.host(2)}:{PEER_PORT}', name: '/:/'}
                    self.assertIn(name, launcher.refusal(cluster, name, env=env))

    def assert_image_applies(self, env, options):
        """Run Bitnami's command with a script as the node, which prints what it gets."""
        folder = Path(tempfile.mkdtemp(dir=self.dir))
        for program in PROGRAMS.glob('concordkv-dropin*'):
            shutil.copy(program, folder)
        script = (HERE.parents[1] / launcher.IMAGE_SCRIPT).read_text()
        for name, text in (('run.sh', script.replace('/usr/libexec/concordkv', str(folder))),
                           ('concordkv', '#!/bin/sh\necho "$@"; env; cat concordkv.names')):
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)
        printed = run(folder / 'run.sh', '--dir', folder, env=env).stdout
        self.assertEqual([option for option in options if option not in printed], [], env)

    def test_image_applies_variables_of_other_images(self):
        (self.dir / 'password').write_text('stored')
        (self.dir / 'overrides').write_text('maxclients 77')
        tls = {'TLS_ENABLED': 'yes', 'PORT_NUMBER': 0, 'TLS_CERT_FILE': 'a', 'TLS_KEY_FILE': 'b'}
        cases = (
            ({'PASSWORD': 'given', 'PORT_NUMBER': 71, 'ALLOW_REMOTE_CONNECTIONS': 'no',
              'AOF_ENABLED': 'no', 'RDB_POLICY': '9#8', 'OVERRIDES_FILE': self.dir / 'overrides'},
             ['KV_PASSWORD=given', '127.0.0.1:71', 'appendonly 0', 'SAVE=9 8', '--max-clients 77']),
            ({**tls, 'PASSWORD_FILE': self.dir / 'password', 'TLS_PORT': 72, 'TLS_CA_FILE': 'c'},
             ['KV_PASSWORD=stored', ':72 ', '-cert-file a', '-key-file b', '-ca-file c']),
            # With certificates of clients, this start would need a CA.
            ({**tls, 'TLS_PORT_NUMBER': 73, 'TLS_AUTH_CLIENTS': 'no',
              'EXTRA_FLAGS': '--requirepass extra'}, [':73 ', 'KV_PASSWORD=extra']))
        cases = [({f'{brand}_{end}': str(value) for end, value in env.items()}, options)
                 for brand in launcher.BRANDS for env, options in cases]
        cases.append(({'ALLOW_EMPTY_PASSWORD': 'yes', 'REDIS_ARGS': '--port 74'}, [':74 ']))
        for env, options in cases:
            self.assert_image_applies(env, options)
        # cluster/test_takeover checks the effect of this one.
        names_read = {'KUBERNETES_SERVICE_HOST', *(name for env, _ in cases for name in env)}
        self.assert_offers('image-variable', {f'image-variable {name}' for name in names_read})

    def test_cluster_has_commands_fields_metrics_and_routes(self):
        kinds = 'command|info|metric|route'
        with Cluster(PROGRAMS, self.dir, 3) as cluster:
            for n in cluster.numbers:
                cluster.start(n, f'--listen-http={cluster.host(n)}:{HTTP_PORT}',
                              '--bootstrap-wait-ms=0')
            cluster.wait_healthy()
            # Some histograms are sampled.
            found, end = set(), time.monotonic() + WAIT_S
            while promised(kinds) - found and time.monotonic() < end:
                found |= names.of_nodes(cluster, http=True)
            found |= names.of_gateway(cluster)
            found |= names.of_json(cluster, names.CALLS)
        self.assert_offers(f'{kinds}|json|gateway-metric|gateway-route', found)


unittest.main()
