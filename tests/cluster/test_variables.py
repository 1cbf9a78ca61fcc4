#!/usr/bin/python3
"""A variable that sets no option is a warning, or an error if it names a protection.

Arguments: concordctl concordkv."""
from testbed import WAIT_S, Cluster, Gateway, expect, take_programs

OTHERS = 'MAX_CLIENTS', 'SERVICE_HOST', 'TLS_PORT_6379_TCP'  # Kubernetes sets the last two


def check(server, prefix, started, advice):
    server.kill()
    n_starts = server.logged().count(started)
    for name, meant in advice.items():
        code = server.start(env={prefix + name: '9'}).process.wait(WAIT_S)
        line = server.last_line()
        expect(code == 2 and f'{prefix}{name} is not an option' in line and meant in line, line)
    server.start(env={prefix + name: '9' for name in ('LOG_LEVL', *OTHERS)})
    server.until_logged(started, n_starts + 1)
    log = server.logged()
    expect(log.count('unknown_variable') == 1 and f'mean {prefix}LOG_LEVEL?' in log, log)


with Cluster(*take_programs(), 1) as cluster:
    cluster.nodes[0].start(env={}).until_logged('node_started')
    check(Gateway(cluster), 'CONCORDKV_GATEWAY_', 'gateway_started',
          {'TLS_CLIENT_CA': 'TLS_CLIENT_CA_FILE', 'CA_CERT': 'CACERT', 'cacert': 'CACERT'})
    check(cluster.nodes[0], 'CONCORDKV_', 'node_started',
          {'REQUIREPASS': '--password-file', 'TLS_CERT': 'TLS_CERT_FILE', 'SECRET_FILE': ''})
