"""The machine of image.sh under QEMU: one emulated processor, and no network device.

While the processor works, its clock counts one nanosecond for each instruction. So the time
limits of systemd and of the product hold, however slow or busy the host is."""
import contextlib
import socket
import subprocess
import tarfile
import time
from pathlib import Path

WAIT_S = 300  # by the clock of the machine
HOST_WAIT_S = 1800
DISKS = {'share': 256, 'data': 512, 'log': 2048}  # after the root; MiB
# Without random addresses, the emulator translates each program only once.
KERNEL_OPTIONS = ('root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off norandmaps '
                  'no_timer_check cryptomgr.notests')


class Machine(contextlib.ExitStack):
    """Runs within its context, on a new copy of the image. Its files are in `folder`."""

    def __init__(self, image: Path, folder: Path) -> None:
        super().__init__()
        self.image, self.folder = image, folder

    def __enter__(self):
        subprocess.run(['qemu-img', 'create', '-q', '-f', 'qcow2', '-F', 'raw',
                        '-b', self.image / 'root.img', self.folder / 'root.qcow2'], check=True)
        for name in DISKS:
            self.wipe(name)
        self.boot()
        return self

    def wipe(self, name: str) -> Path:
        """Fill a disk with zeros, and return its file."""
        with open(self.folder / f'{name}.img', 'w') as file:
            file.truncate(DISKS[name] << 20)
        return Path(file.name)

    @staticmethod
    def device(name: str) -> str:
        return '/dev/vd' + 'bcd'[[*DISKS].index(name)]

    def boot(self) -> None:
        self.port, other_end = socket.socketpair()
        self.callback(self.port.close)
        words = ('qemu-system-x86_64 -accel tcg -icount shift=0 -cpu Nehalem -m 2048 -nodefaults '
                 '-nic none -display none -no-reboot -device virtio-rng -device virtio-serial '
                 '-chardev file,id=console,path=console.log,append=on -serial chardev:console '
                 f'-chardev socket,id=agent,fd={other_end.fileno()} '
                 '-device virtserialport,chardev=agent,name=agent '
                 '-drive file=root.qcow2,if=virtio,cache=unsafe').split()
        for name in DISKS:
            words += ['-drive', f'file={name}.img,format=raw,if=virtio,cache=unsafe']
        with other_end:
            self.qemu = subprocess.Popen(
                [*words, '-kernel', self.image / 'kernel', '-initrd', self.image / 'initrd',
                 '-append', KERNEL_OPTIONS],
                cwd=self.folder, stdin=subprocess.DEVNULL, pass_fds=[other_end.fileno()])
        self.callback(self.qemu.wait)
        self.callback(self.qemu.kill)
        try:
            self.run('true')
        except BaseException:
            self.close()
            raise

    def reboot(self) -> None:
        self.run('systemd-run -q --on-active=1 --timer-property=AccuracySec=1 systemctl reboot')
        self.qemu.wait(HOST_WAIT_S)
        self.boot()

    def attempt(self, script: str) -> tuple[int, str]:
        """Run a script with `bash -e`; return its exit code and output."""
        with open(self.folder / 'commands.log', 'a', buffering=1) as log:
            print(time.strftime('%T $'), script, file=log)
            self.port.settimeout(HOST_WAIT_S)
            self.port.sendall(f'{WAIT_S}\n{script}\0'.encode())
            reply = b''
            while not reply.partition(b'\0')[2].endswith(b'\n'):
                more = self.port.recv(1 << 16)
                assert more, f'the machine has stopped; see {self.folder}/console.log'
                reply += more
            output, status = reply.decode(errors='replace').split('\0')
            log.write(output)
        return int(status), output.strip()

    def run(self, *commands: str) -> str:
        script = '\n'.join(commands)
        status, output = self.attempt(script)
        assert status == 0, f'exit code {status} of:\n{script}\n{output[-3000:]}'
        return output

    def until(self, condition: str) -> None:
        self.run(f'until {condition}; do sleep 1; done')

    def show(self, unit: str, name: str) -> str:
        return self.run(f'systemctl show {unit} -P {name}')

    def put(self, folder: str, *files: Path) -> None:
        with open(self.wipe('share'), 'r+b') as disk, tarfile.open(fileobj=disk, mode='w') as tar:
            for file in files:
                tar.add(file, file.name)
        share = self.device('share')
        self.run(f'blockdev --flushbufs {share}', f'tar -C {folder} --no-same-owner -xmf {share}')
