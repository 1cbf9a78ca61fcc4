"""docs/DEPLOYMENT.md with private addresses, and a reboot.

The machine is kv3 and admin. kv1 and kv2 are copies of its unit, with their own addresses."""
import json
import re

from manual import blocks, line, lines
from vm import WAIT_S, Machine

ADDRESSES = {'kv1': '10.0.0.1', 'kv2': '10.0.0.2', 'kv3': '10.0.0.3', 'admin': '10.0.0.4'}
NODES = 'concordkv1', 'concordkv2', 'concordkv'
HEALTHY = f'concordctl wait-healthy --nodes 3 --timeout {WAIT_S}'


def add_addresses(vm: Machine) -> None:
    vm.run(*[f'ip address add {address}/32 dev lo' for address in ADDRESSES.values()])


def run_block(vm: Machine, block: str) -> None:
    """The first line of a block names its hosts. kv3 is first, because it installs."""
    for host in reversed(block.splitlines()[0].split()[2:]):
        number = host[2:]
        script = block.replace('0.0.0.0', ADDRESSES[host])
        if host in ('kv1', 'kv2'):
            script = re.sub(r'^(apt-get|tar) .*', '', script, flags=re.M)
            script = re.sub(r'(/etc/default/|systemctl .*)concordkv\b', rf'\g<0>{number}', script)
            vm.run(rf"sed -E 's,(default/|lib/|StateDirectory=)concordkv,&{number},' "
                   f'/lib/systemd/system/concordkv.service '
                   f'>/etc/systemd/system/concordkv{number}.service')
        vm.run(f'ID={number}', script)


def admin(vm: Machine, *commands: str) -> str:
    return vm.run(*lines('DEPLOYMENT#4.', 'export '), *commands)


def follow_manual(vm: Machine) -> None:
    for step in range(2, 8):
        print(f'   step {step}')
        for block in blocks(f'DEPLOYMENT#{step}.'):
            run_block(vm, block)
        if step == 2:
            vm.run('cp secrets/node.tar .')
    vm.until('[ "$(promtool query instant http://127.0.0.1:9090 "sum(up)" | cut -d" " -f3)" = 4 ]')
    vm.run('systemctl stop prometheus')  # it would take much of the processor


def application(vm: Machine, command: str) -> str:
    url = line('DEPLOYMENT#6.', 'redis://').replace('PASSWORD', '$(cat secrets/shop)')
    return vm.run(f'redis-cli --no-auth-warning -u "{url}" {command}')


def each_endpoint_leads_to_all(vm: Machine) -> None:
    admin(vm, HEALTHY)
    assert application(vm, 'INCR shop:n') == '1'
    for host in 'kv1', 'kv2', 'kv3':
        admin(vm, f'concordctl status --endpoints {host}:6379 --timeout {WAIT_S}')
    assert 'bad certificate' not in vm.run("journalctl -o cat -u 'concordkv*'")


def services_wait_for_their_addresses(vm: Machine) -> None:
    """The addresses are missing after the reboot, for more starts than systemd allows."""
    vm.until('[ -n "$(find /var/backups/concordkv -name MANIFEST)" ]')
    vm.reboot()
    for unit in *NODES, 'concordkv-gateway':
        vm.until(f'[ "$(systemctl show {unit} -P NRestarts)" -gt 6 ] || systemctl is-failed {unit}')
    add_addresses(vm)
    assert not vm.run("systemctl list-units -q --failed 'concordkv*'"), 'systemd has given up'
    admin(vm, HEALTHY)
    vm.until('redis-cli PING')
    assert application(vm, 'INCR shop:n') == '2'


def idle_gateway_stays_connected(vm: Machine) -> None:
    for unit in NODES:
        admin(vm, f'systemctl restart {unit}', HEALTHY)
    admin(vm, 'until concordctl gateway list | grep -w connected; do sleep 1; done')
    report = admin(vm, f'{line("DEPLOYMENT#7.", "doctor")} --timeout {WAIT_S} -o json || :')
    assert 'gateway' not in str(json.loads(report)['findings']), report


def run(vm: Machine) -> None:
    vm.run(*[f'echo {address} {host} >>/etc/hosts' for host, address in ADDRESSES.items()])
    add_addresses(vm)
    follow_manual(vm)
    for case in (each_endpoint_leads_to_all, services_wait_for_their_addresses,
                 idle_gateway_stays_connected):
        print('  ', case.__name__.replace('_', ' '))
        case(vm)
