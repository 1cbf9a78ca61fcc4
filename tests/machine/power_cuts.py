"""Power failures under the kernel's file systems; README.md explains the method."""
import mmap
import os
import random
import re
import struct
import subprocess
from typing import NamedTuple

from vm import Machine

MKFS = {'ext4': 'mke2fs -qF -t ext4 -b 4096 -J size=16 -N 2000 -E lazy_itable_init=0',
        'xfs': 'mkfs.xfs -qf', 'btrfs': 'mkfs.btrfs -qf'}
KINDS = 'node', 'library', 'library-batch', 'backup'
CONTROLS = 'node-unsynced', 'library-unsynced'
N_STATES, N_CONTROL_STATES = 30, 12
BLOCK = 4096
FLUSH, FUA, DISCARD, MARK = 1, 2, 4, 8  # of dm-log-writes


class Step(NamedTuple):
    """Writes up to a flush, and what was acknowledged before the next step."""
    writes: list[tuple[int, bytes]]
    marks: dict[str, int]


def read_steps(log: mmap.mmap) -> list[Step]:
    _, _, n_entries, sector = struct.unpack_from('<QQQI', log)
    at, steps, writes, marks = sector, [], [], {}
    for _ in range(n_entries):
        first, n_sectors, flags, size = struct.unpack_from('<4Q', log, at)
        text = log[at + 32:at + 32 + size]
        at += sector
        if flags & MARK:
            name, _, number = text.decode().partition('=')
            if number:
                marks[name] = int(number)
                if steps and not writes:
                    steps[-1].marks[name] = int(number)
        elif flags & DISCARD:
            writes.append((first * sector, bytes(n_sectors * sector)))
        elif n_sectors:
            writes.append((first * sector, log[at:at + n_sectors * sector]))
            at += n_sectors * sector
        if flags & (FLUSH | FUA) and writes:
            steps.append(Step(writes, dict(marks)))
            writes = []
    return steps


def choose(steps: list[Step], n: int, rng: random.Random) -> set[int]:
    """Half of the steps precede an acknowledgement, and so show a missing sync. The others
    are no plain append of a frame, or follow such a step."""
    is_plain = [len(step.writes) == 1 and step.writes[0][1][:4] == b'CKVF' for step in steps]
    usable = [i for i, step in enumerate(steps) if step.marks]
    acknowledged = [i for i in usable if steps[i].marks != steps[i - 1].marks]
    chosen = set(rng.sample(acknowledged, min(len(acknowledged), n // 2)))
    near = [i for i in usable if i not in chosen and not (is_plain[i] and is_plain[i - 1])]
    assert len(chosen) + len(near) >= n, f'the record has only {len(usable)} usable steps'
    return chosen | set(rng.sample(near, n - len(chosen)))


def record(vm: Machine, kind: str, system: str) -> list[Step]:
    """Run the workload on a new file system, of which state.img becomes a copy before."""
    image, log = vm.wipe('data'), vm.wipe('log')
    data = vm.device('data')
    subprocess.run([*MKFS[system].split(), image], check=True, stdout=subprocess.DEVNULL)
    subprocess.run(['cp', '--sparse=always', image, vm.folder / 'state.img'], check=True)
    vm.run(f'modprobe -a dm-log-writes {system}', f'blockdev --flushbufs {data}',
           'rm -rf /run/cuts; mkdir /run/cuts',
           f'dmsetup --noudevsync create cut --table "0 $(blockdev --getsz {data}) '
           f'log-writes {data} {vm.device("log")}"',
           'dmsetup mknodes', f'mount -t {system} /dev/mapper/cut /mnt',
           f'machine_workload write {kind} || {{ tail /run/cuts/node.log; exit 1; }}',
           'umount /mnt', 'dmsetup --noudevsync remove cut',
           # It would look for the file system on the device that it has seen first.
           f'[ {system} != btrfs ] || {{ rmmod btrfs; modprobe btrfs; }}')
    with open(log, 'rb') as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapped:
        return read_steps(mapped)


def write_all(path, writes) -> None:
    with open(path, 'r+b', 0) as file:
        for offset, content in writes:
            os.pwrite(file.fileno(), content, offset)


def examine(vm: Machine, kind: str, system: str, seed: int) -> None:
    rng = random.Random(f'{seed} {kind} {system}')
    steps = record(vm, kind, system)
    chosen = choose(steps, N_CONTROL_STATES if kind in CONTROLS else N_STATES, rng)
    state, disk = vm.folder / 'state.img', vm.folder / 'data.img'
    n_torn = n_losses = 0
    for i, (writes, marks) in enumerate(steps):
        write_all(state, writes)
        if i not in chosen:
            continue
        subprocess.run(['cp', state, disk], check=True)
        blocks = [(offset + k, content[k:k + BLOCK]) for step in steps[i + 1:i + 2]
                  for offset, content in step.writes for k in range(0, len(content), BLOCK)]
        if len(blocks) > 1 and rng.random() < 0.5:
            write_all(disk, [block for block in blocks if rng.random() < 0.6])
            n_torn += 1
        status, output = vm.attempt(
            f'machine_workload check {kind} {vm.device("data")} {system} {marks.get("copy", 0)}')
        reached = {name: int(n) for name, n in re.findall(r'^(\w+)=(\d+)$', output, re.M)}
        has_lost = any(reached.get(name, 0) < n for name, n in marks.items())
        assert status == 0 and 'damage' not in output and (kind in CONTROLS or not has_lost), (
            f'{kind} on {system} has acknowledged {marks} at step {i}; the disk is {disk}:\n'
            f'{output}')
        n_losses += has_lost
    print(f'   {kind} on {system}: {len(chosen)} of {len(steps)} states, {n_torn} torn, '
          f'{n_losses} with a loss')
    assert n_losses or kind not in CONTROLS, 'the control has lost nothing'


def run(vm: Machine, seed: int) -> None:
    # udev would read the disks while they are replaced.
    vm.run("systemctl stop 'systemd-udevd*'")
    for system in MKFS:
        for kind in CONTROLS + KINDS:
            examine(vm, kind, system, seed)
