"""The installation of docs/CONTAINERS.md, in a copy of the tree and with its own ports."""
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from installation import Installation, eventually
from manual import ROOT, as_typed, blocks, line
from testbed import free_range

SECURE, PRODUCTION = 'TLS#With compose', 'CONTAINERS#A production set-up'
UPGRADE, RESTORE = 'UPGRADING#With compose', 'CONTAINERS#Restore'
PRELUDE = 'concordctl() { docker compose run --rm -T cli "$@"; }\n'


class Containers(Installation):
    nodes = ['node1', 'node2', 'node3']

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.tree = folder / 'tree'
        usual = dict(re.findall(r'\$\{(\w*PORT\w*):-(\d+)',
                                (ROOT / 'docker-compose.yml').read_text()))
        first = free_range(len(usual) + 1)
        self.ports = {port: str(first + i) for i, port in enumerate(['9090', *usual.values()])}
        self.env.update({name: self.ports[port] for name, port in usual.items()},
                        COMPOSE_PROJECT_NAME=self.name)
        self.tls_addresses = [self.moved(f'127.0.0.1:{port}') for port in (7001, 7002, 7003, 7010)]
        self.prometheus = self.moved('http://127.0.0.1:9090')
        self.url = self.moved(line(PRODUCTION, 'rediss://'))
        self.doctor = line(PRODUCTION, 'doctor')
        self.app_variables = {'SSL_CERT_FILE': str(self.tree / line(PRODUCTION, 'ca.crt'))}

    def moved(self, text: str) -> str:
        """Replace the default ports by those of this installation."""
        return re.sub(r'(?<=127\.0\.0\.1:)\d+', lambda port: self.ports[port[0]], text)

    def admin(self, script: str) -> str:
        return self.shell(as_typed(PRELUDE + script), self.tree)

    def follow(self, place: str) -> None:
        for block in blocks(place):
            self.admin(self.moved(block))

    def app_prefix(self, name: str) -> list[str]:
        return []

    def copy_sources(self, tree: Path) -> None:
        """Replace the sources, and keep the files of the operator."""
        for name in set(os.listdir(self.tree)) - {'.env', 'secrets', 'backups'}:
            self.run('rm', '-r', name, cwd=self.tree)
        self.shell("tar -c --exclude=./{.git,.env,'build*','backups*',secrets,bench-results} . | "
                   f'tar -x -C {shlex.quote(str(self.tree))}', tree)
        self.env['CONCORDKV_IMAGE'] = 'concordkv:test' if tree == ROOT else 'concordkv:test-old'

    def start_prometheus(self) -> None:
        config = self.tree / line(PRODUCTION, 'prometheus ').split('=')[1]
        config.write_text(self.moved(config.read_text()))
        with open(self.folder / 'prometheus.log', 'w') as log:
            process = self.enter_context(subprocess.Popen(
                [*line(PRODUCTION, 'prometheus ').split(), '--storage.tsdb.path=../metrics',
                 self.moved('--web.listen-address=127.0.0.1:9090')], cwd=self.tree, stderr=log))
        self.callback(process.kill)

    def set_up(self, is_old: bool) -> None:
        self.tree.mkdir()
        self.callback(shutil.rmtree, self.tree)
        self.copy_sources(self.last_release() if is_old else ROOT)
        self.callback(self.admin, 'docker compose logs --no-color >../containers.log || :\n'
                                  'docker compose down -v -t 0 --remove-orphans')
        print('building the image; the first time takes some minutes')
        self.follow(SECURE)
        self.admin('docker compose run --rm -T --entrypoint rclone cli '
                   'config create offsite alias remote=/files/backups-offsite\n'
                   'chown --reference=. secrets/rclone.conf\n'
                   f'echo {line("BACKUP#Continuous", "CONCORDKV_FOLLOW")} >>.env')
        self.follow(PRODUCTION)
        if not is_old:
            limits = self.admin("docker inspect -f '{{.HostConfig.Memory}}' "
                                '$(docker compose ps -q node1 node2 node3 gateway)').split()
            total = int(self.admin("docker info -f '{{.MemTotal}}'"))
            assert '0' not in limits and sum(map(int, limits)) < total, f'memory limits: {limits}'
            self.start_prometheus()

    def distribute_secrets(self) -> None:
        self.admin(line(SECURE, 'install '))

    def renew_certificate(self) -> None:
        self.admin(line(SECURE, '/certificates'))

    def server_log(self, node: str) -> str:
        return self.admin(f'docker compose logs --no-color {node}')

    def stop(self, part: str) -> None:
        self.admin(f'docker compose {"stop" if part == "gateway" else "kill"} {part}')

    def start(self, part: str) -> None:
        self.admin(f'docker compose start {part}')

    def upgrade_nodes(self) -> None:
        self.copy_sources(ROOT)
        self.follow(UPGRADE)

    def upgrade_rest(self) -> None:
        self.admin(line(UPGRADE, '--no-deps gateway'))
        self.start_prometheus()

    def restore(self) -> None:
        """Restore after a refusal, on an empty machine, and again. Each finds the last write."""
        local, = blocks(RESTORE)
        first = line(RESTORE, 'offsite')
        self.admin(line('PRODUCTION#Checklist', 'verify'))
        state = "docker inspect -f '{{.State.Status}} {{.State.StartedAt}}' $(docker compose ps -q)"
        before = self.admin(state)
        for recipe in {first, local}:
            refusal = self.admin(f"! {recipe.strip()} --at '10d ago' 2>&1")
            assert 'nothing has changed' in refusal and self.admin(state) == before, refusal
        lose = 'docker compose down -v\n'
        recipes = [first, lose + local, local, f'{lose}rm -r backups\n{first}', first]
        for n, recipe in enumerate(recipes):
            eventually(lambda: self.admin(line(PRODUCTION, '--max-age') + ' --since now'))
            self.admin(f'concordctl put restores {n}\n{recipe}')
            assert self.admin('concordctl get restores') == str(n), f'{recipe} has lost a write'
        self.admin('set -- backups-*/nodes.tar.gz; tar -tf "$1" ./{1,2,3}/identity')
