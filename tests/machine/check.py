"""The parts of scripts/machine-check, each in a new machine.
Arguments: the folder of the image, that of the packages, machine_workload, a seed, parts."""
import shutil
import sys
import traceback
from pathlib import Path

import deployment
import huge_pages
import power_cuts
import service
from vm import Machine

IMAGE, PACKAGES, WORKLOAD = (Path(word).resolve() for word in sys.argv[1:4])
SEED = int(sys.argv[4])


def run(part: str, vm: Machine) -> None:
    print(f'{part}, on Linux {vm.run("uname -r")}')
    vm.put('/root', WORKLOAD, *PACKAGES.glob('concord*.deb'))
    if part == 'deployment':
        deployment.run(vm)
        return
    vm.run('dpkg -i concord*.deb', f'mv {WORKLOAD.name} /usr/local/bin')
    if part == 'power-cuts':
        power_cuts.run(vm, SEED)
    else:
        {'service': service, 'huge-pages': huge_pages}[part].run(vm)


def passes(part: str) -> bool:
    """The disks stay only after a failure."""
    folder = IMAGE / part
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    with Machine(IMAGE, folder) as vm:
        try:
            run(part, vm)
        except AssertionError:
            traceback.print_exc()
            print(f'{part} has failed; {folder}/commands.log ends with the journal')
            if vm.qemu.poll() is None:
                vm.attempt('journalctl -n 1000')
            return False
    for disk in [*folder.glob('*.img'), *folder.glob('*.qcow2')]:
        disk.unlink()
    return True


sys.exit(not all([passes(part) for part in sys.argv[5:]]))
