"""The memory of deleted values takes new ones, under each setting of transparent huge pages.

The kernel's khugepaged fills the holes in each mapping that may have huge pages. Under
`always`, that is any mapping that does not refuse them."""
from service import new_node
from vm import WAIT_S, Machine

THP = '/sys/kernel/mm/transparent_hugepage'
TOTAL_BYTES = 160_000_000  # more than fits into a node with MemoryMax=256M
OLD_BYTES, NEW_BYTES = 40000, 3000


def data_mib(vm: Machine) -> int:
    return int(vm.run("redis-cli INFO memory | sed -n 's/^used_memory_dataset://p'")) >> 20


def send(vm: Machine, count: int, statement: str, size: int = 1) -> int:
    """Run a statement of awk for each i, with a value v; return the MiB of data afterwards.
    The last writes get -OOM."""
    vm.attempt(f'''awk 'BEGIN {{ for (v = "x"; length(v) < {size};) v = v v
        v = substr(v, 1, {size}); for (i = 0; i < {count}; i++) {statement} }}' |
        redis-cli --pipe --pipe-timeout {WAIT_S} 2>&1 | tail -n 1''')
    return data_mib(vm)


def refill(vm: Machine, setting: str) -> None:
    vm.run(f'echo {setting} >{THP}/enabled')
    new_node(vm, unit='MemoryMax=256M')
    # The node asks for huge pages for large values, and that must not outlast them.
    vm.run('head -c 4M /dev/zero >value',
           'for i in $(seq 36); do redis-cli -x SET large$i <value; done', 'redis-cli FLUSHALL')
    vm.until('[ "$(redis-cli -x SET large1 <value)" = OK ]')
    vm.run('redis-cli DEL large1')
    full = send(vm, TOTAL_BYTES // OLD_BYTES, 'print "SET old" i, v', OLD_BYTES)
    send(vm, TOTAL_BYTES // OLD_BYTES, 'if (i % 10) print "DEL old" i')
    vm.run(f'concordctl compact --timeout {WAIT_S}', 'sleep 3')  # the allocator returns pages
    left = data_mib(vm)  # a snapshot in progress had kept the deleted values
    # Without a mapping that may have huge pages, the kernel makes no scans.
    scans = f'$(cat {THP}/khugepaged/full_scans)'
    status, _ = vm.attempt(f'goal=$(({scans} + 3)); for _ in $(seq 60); do '
                           f'[ {scans} -lt $goal ] || exit 0; sleep 1; done; exit 1')
    assert status == 0 or setting != 'always', 'khugepaged has not run'
    again = send(vm, TOTAL_BYTES // NEW_BYTES, 'print "SET new" i, v', NEW_BYTES)
    print(f'   {setting}: {full} MiB fit, {left} MiB stay, {again} MiB fit again')
    assert left < 30 and min(full, again) >= 130
    assert vm.show('concordkv', 'NRestarts') == '0', 'the node was killed'


def run(vm: Machine) -> None:
    assert '[always]' in vm.run(f'cat {THP}/enabled'), "Debian's default has changed"
    vm.run(f'echo 200 >{THP}/khugepaged/scan_sleep_millisecs',
           f'echo 16384 >{THP}/khugepaged/pages_to_scan')
    for setting in 'always', 'madvise', 'never':
        refill(vm, setting)
