"""What systemd does with the packaged units. Each case has a new cluster of one."""
import subprocess

from vm import WAIT_S, Machine

HEALTHY = f'concordctl wait-healthy --timeout {WAIT_S}'
DROP_INS = '/etc/systemd/system/concordkv.service.d'
STATE = 'systemctl show concordkv -P ActiveState'


def new_node(vm: Machine, *options: str, unit: str = '') -> None:
    """Start the service with these lines of its defaults, and of a drop-in."""
    vm.run("systemctl stop 'concordkv*'", 'rm -rf /var/lib/concordkv/*',
           'sed -i /^CONCORDKV_/d /etc/default/concordkv*',
           *[f'echo CONCORDKV_{line} >>/etc/default/concordkv' for line in ('ID=1', *options)],
           f"mkdir -p {DROP_INS}; echo '[Service]\n{unit}' >{DROP_INS}/case.conf")
    vm.run('journalctl -q --rotate; journalctl -q --vacuum-files=1 --vacuum-size=1',
           'systemctl daemon-reload', 'systemctl reset-failed',
           'systemctl start concordkv', HEALTHY)


def journal(vm: Machine, options: str = '') -> str:
    return vm.run('journalctl --sync', f"journalctl -o cat -u 'concordkv*' {options}")


def fill(vm: Machine) -> None:
    vm.run('head -c 2M /dev/urandom >value',
           'for i in $(seq 10); do redis-cli -x SET key$i <value; done')


def limit_writes(vm: Machine, is_limited: bool) -> None:
    """The values of `fill` then need ten minutes."""
    rate = '/dev/vda 32K' if is_limited else ''
    vm.run(f"systemctl set-property --runtime concordkv IOWriteBandwidthMax='{rate}'")


def journal_has_the_levels(vm: Machine) -> None:
    new_node(vm, 'NODE_TYPO=1')
    vm.run('echo CONCORDKV_GATEWAY_WAIT_MS=soon >>/etc/default/concordkv-gateway',
           'echo CONCORDKV_ENDPOINTS=127.0.0.1:1 >>/etc/default/concordkv-backup',
           'systemctl start concordkv-gateway concordkv-follow || :')
    for text in 'warn node=1 unknown_variable', 'concordkv-gateway: ', 'concordctl: ':
        vm.until(f"journalctl -o cat -u 'concordkv*' | grep '{text}'")
        assert text in journal(vm, '-p warning'), f'"{text}" is no warning'
    assert 'Z info ' not in journal(vm, '-p warning')
    assert 'Z info ' in journal(vm) and '<6>' not in journal(vm)


def stop_kills_nothing(vm: Machine) -> None:
    new_node(vm)
    vm.run('pgrep concordkv-mem', 'systemctl stop concordkv')
    assert vm.show('concordkv', 'Result') == 'success'
    assert 'node_stopped' in journal(vm) and 'SIGKILL' not in journal(vm), journal(vm)


def node_outlives_its_saving_child(vm: Machine) -> None:
    new_node(vm, 'RDB_FILE=/var/lib/concordkv/dump.rdb')
    pid = vm.show('concordkv', 'MainPID')
    fill(vm)
    limit_writes(vm, True)
    vm.run('redis-cli BGSAVE')
    vm.until('grep -qx 1000 /proc/$(pgrep concordkv-save)/oom_score_adj')
    vm.run('echo f >/proc/sysrq-trigger')  # the kernel chooses a victim, as without memory
    vm.until('dmesg | grep "Killed process.*concordkv-save"')
    limit_writes(vm, False)
    vm.until('journalctl -u concordkv | grep "killed by the OOM killer"')
    assert vm.run(STATE) == 'active' and vm.show('concordkv', 'MainPID') == pid


def only_healing_extends_a_stop(vm: Machine) -> None:
    new_node(vm)
    fill(vm)
    vm.run(f'concordctl compact --timeout {WAIT_S}', 'systemctl log-level debug',
           'systemctl restart concordkv', HEALTHY)
    assert 'EXTEND_TIMEOUT' not in journal(vm)
    limit_writes(vm, True)
    vm.run('rm /var/lib/concordkv/snapshots/base-*', 'systemctl --no-block stop concordkv')
    vm.until('journalctl -u concordkv | grep -E "EXTEND_TIMEOUT_USEC=6[0-9]{8}\\b"')
    vm.run('systemctl log-level info')
    vm.run(f"sleep {vm.show('concordkv', 'TimeoutStopUSec')} 5s")
    assert vm.show('concordkv', 'SubState') == 'stop-sigterm', journal(vm, '-n 20')
    limit_writes(vm, False)
    vm.until(f'[ "$({STATE})" != deactivating ]')
    assert vm.show('concordkv', 'Result') == 'success'
    vm.run('systemctl start concordkv', HEALTHY,
           'for i in $(seq 10); do redis-cli GET key$i | head -c -1 | cmp - value; done')


def node_waits_for_its_disk(vm: Machine) -> None:
    """The empty mount point is writable, so a node could begin a cluster there."""
    disk = vm.device('data')
    subprocess.run(['mke2fs', '-qF', '-t', 'ext4', vm.wipe('data')], check=True)
    vm.run(f'blockdev --flushbufs {disk}', 'install -d -o concordkv "/srv/a disk"',
           rf"echo '{disk} /srv/a\040disk ext4 nofail 0 0' >>/etc/fstab", 'mount "/srv/a disk"',
           'chown concordkv "/srv/a disk"')
    new_node(vm, r'DATA_DIR=\"/srv/a disk\"', unit='ReadWritePaths="/srv/a disk"')
    vm.run('redis-cli SET key value', 'systemctl stop concordkv', 'umount "/srv/a disk"',
           "sed -i '$s/nofail/nofail,broken/' /etc/fstab", 'systemctl daemon-reload')
    assert vm.attempt('systemctl start concordkv')[0] != 0, 'it has started without its disk'
    assert not vm.run('ls -A "/srv/a disk"')
    vm.run('sed -i s/,broken// /etc/fstab', 'systemctl daemon-reload', HEALTHY)
    assert vm.run('redis-cli GET key') == 'value'
    vm.run('systemctl stop concordkv', 'umount "/srv/a disk"', "sed -i '$d' /etc/fstab")


def run(vm: Machine) -> None:
    for case in (journal_has_the_levels, stop_kills_nothing, node_outlives_its_saving_child,
                 only_healing_extends_a_stop, node_waits_for_its_disk):
        print('  ', case.__name__.replace('_', ' '))
        case(vm)
