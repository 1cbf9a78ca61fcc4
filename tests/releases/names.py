"""Finds the names that a build offers, as lines "KIND NAME" of names.txt."""
import json
import re
import tempfile
import urllib.request
from pathlib import Path

import gateways
from nodes import CC, EMULATOR, HTTP_PORT, WAIT_S, Refusal, run

ROUTES = '/metrics', '/livez', '/readyz', '/', '/status.json'
GATEWAY_ROUTES = '/metrics', '/livez', '/readyz', '/healthz'
CONTAINERS = ('ACL CLIENT CLUSTER COMMAND CONCORDKV CONFIG FUNCTION LATENCY MEMORY MODULE OBJECT '
              'PUBSUB SCRIPT SENTINEL SLOWLOG XGROUP XINFO').split()
# The verbs whose JSON is recorded, with their arguments.
CALLS = {
    'put': 'k 1', 'get': 'k', 'incr': 'n', 'del': 'n', 'scan': '--values',
    'exec': 'PING', 'export': '{dir}/keys.jsonl', 'import': '{dir}/keys.jsonl', 'status': '',
    'leader': '', 'wait-healthy': '', 'config get': 'id',
    'config set': 'max-clients 100', 'compact': '', 'stats': '--interval 10ms', 'log list': '',
    'doctor': '', 'del --dry-run': '--match k*', 'import --dry-run': '{dir}/keys.jsonl',
    'member list': '', 'backup': '{dir}/backup', 'verify': '{dir}/backup',
    'restore': '{dir}/backup --data-dir {dir}/new --cluster-name new '
               '--initial-cluster 1=127.0.0.1:1',
    'inspect log': '{dir}/1 --entries', 'inspect snapshot': '{dir}/1 --entries',
    'inspect hardstate': '{dir}/1', 'inspect backup': '{dir}/backup',
}
VARYING_LABEL = re.compile(r'\b(le|peer|voter|command|version)="[^"]*"')
OFFLINE = 'inspect'


def flags_in_help(*words):
    """Pairs of a flag and the name of its value."""
    return re.findall(r'^  (?:-\w, )?(--[a-z-]+)(?: (\S+))?', run(*words, '--help').stdout, re.M)


def of_benchmarks(programs):
    found = set()
    for program in programs:
        done = run(program, '--help', check=False)
        found |= {f'{program.name} {flag}'
                  for flag in re.findall('--[a-z-]+', done.stdout + done.stderr)}
    return found


def paths(value, path=''):
    if isinstance(value, dict):
        return {p for name, member in value.items() for p in paths(member, f'{path}.{name}')}
    if isinstance(value, list):
        return {p for element in value for p in paths(element, f'{path}[]')}
    return {path}


def of_json(cluster, verbs):
    """Call the verbs in turn. Those that read files find node 1 stopped."""
    found = set()
    for verb, arguments in CALLS.items():
        if verb.startswith(OFFLINE) and 1 in cluster.running:
            cluster.ctl('leader', 'transfer')  # the log ends with both kinds of entries
            cluster.ctl('put', 'k', 2)
            cluster.wait_healthy()
            cluster.stop(1)
        if verb.split(' --')[0] in verbs:
            done = run(cluster.ctl.program, '--output', 'json', *verb.split(),
                       *arguments.format(dir=cluster.dir).split(),
                       env={'CONCORDKV_ENDPOINTS': cluster.endpoints()},
                       check=verb != 'doctor')
            found |= {f'json {verb} {path}' for line in done.stdout.splitlines()
                      for path in paths(json.loads(line))}
    return found


def of_commands(client):
    found = {f'command {row[0].decode()}' for row in client('COMMAND')}
    for name in CONTAINERS:
        try:
            lines = client(name, 'HELP')[1:]
        except Refusal:
            continue
        found |= {f'command {name} {match[0]}'.lower() for line in lines
                  if (match := re.match(r'[A-Z][A-Z-]+( [A-Z]+\b)?', line))}
    return found


def of_info(client):
    """Of the fields that exist for each called command, only those of SET."""
    fields = set(client.info())
    commands = {name.removeprefix('cmdstat_') for name in fields if name.startswith('cmdstat_')}
    fields -= {prefix + command for prefix in ('cmdstat_', 'latency_percentiles_usec_')
               for command in commands - {'set'}}
    return {f'info {name}' for name in fields}


def of_http(host, port=HTTP_PORT, routes=ROUTES):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    found = set()
    for route in routes:
        with direct.open(f'http://{host}:{port}{route}', timeout=WAIT_S) as reply:
            text = reply.read().decode()
        found.add(f'route {route}')
        for series in re.findall(r'^concordkv_\S+', text, re.M):
            found.add('metric ' + VARYING_LABEL.sub(r'\1', series))
    return found


def of_nodes(cluster, http):
    """Some fields appear only with a role, or after a read, a write or a snapshot."""
    found = set()
    for n in cluster.running:
        with cluster.client(n) as client:
            for _ in range(20):
                client('SET', 'k', 1)
            client('GET', 'k')
            client('CONCORDKV', 'COMPACT')
            found |= of_commands(client)
            found |= of_info(client)
        found |= of_http(cluster.host(n)) if http else set()
    return found


def of_gateway(cluster):
    with cluster.client(1) as node, gateways.gateway(cluster.programs, node) as client:
        client('SET', 'k', 1)
        return {f'gateway-{name}'
                for name in of_http(cluster.host(1), gateways.HTTP_PORT, GATEWAY_ROUTES)}


def of_backup_log(ctl, directory):
    """The JSON fields that describe a continuous backup."""
    return {f'{verb} {path}' for verb in ('verify', 'inspect log --entries') for path in
            paths(json.loads(run(ctl, '--output', 'json', *verb.split(), directory).stdout))}


def of_symbols(build):
    table = run('nm', '-D', '--defined-only', build / 'persist/libconcordkv-persist.so.0').stdout
    return {f'symbol {name}' for name in re.findall(r' T (\w+)', table)}


def of_header(source, expressions):
    """The values of constants, sizeof and offsetof."""
    lines = ''.join(f'printf("c {e} %.17g\\n", (double)({e}));\n' for e in expressions)
    with tempfile.TemporaryDirectory() as name:
        program = Path(name) / 'values'
        program.with_suffix('.c').write_text(
            f'#include <stddef.h>\n#include "kv_persist.h"\nint main(void) {{\n{lines}}}\n')
        run(*CC, '-I', source / 'persist', '-o', program, program.with_suffix('.c'))
        return set(run(*EMULATOR, program).stdout.splitlines())
