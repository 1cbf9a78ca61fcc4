"""Runs concordkv-dropin: on folders of Redis that it imports, and with each of its directives."""
import contextlib
import re
import tempfile
from pathlib import Path

import contents
import writes
from nodes import CC, CLIENT_PORT, ENV, Client, Cluster, Node, run, until

NET = 13
MARK = 'concordkv.imported'
# By folder: the directives, and the kinds of files in its mark.
FOLDERS = {'rdb': ((), ['rdb']), 'aof': (('--appendonly', 'yes'), ['rdb', 'aof'])}
LISTER = r'''
#include <stdio.h>
#include "dropin/directives.h"
int main(void) {
    for (const struct directive *d = directives; d->names != NULL; d++) {
        if (d->values != NULL || d->effect != DIRECTIVE_REFUSED) {
            printf("%s\t%s\n", d->names, d->values != NULL ? d->values : "*");
        }
    }
}'''
FORMER = ('replica', 'slave'), ('listpack', 'ziplist'), ('-cpulist', '_cpulist')
IMAGE_SCRIPT = 'scripts/internal/image-dropin-server'
BRANDS = 'REDIS', 'VALKEY'
# The private variables of that script, and those that are frozen as flags of the gateway.
NOT_OF_LAUNCHER = '_DROPIN_|_GATEWAY_(?!PASSWORD)'


class Launcher(Node):
    def command(self, *words):
        host, port = self.address.split(':')
        return [self.program, *words, '--dir', self.dir, '--bind', host, '--port', port]


@contextlib.contextmanager
def started(cluster, folder, *words, env=None):
    """Yield the launcher on a folder of the cluster's directory, and kill it afterwards."""
    with Launcher(cluster.programs / 'concordkv-dropin', cluster.dir, label=folder,
                  addresses=(f'{cluster.host(2)}:{CLIENT_PORT}', '', '')) as launcher:
        launcher.dir.mkdir(exist_ok=True)
        launcher.log.write_text('')
        yield launcher.start(*words, env={**ENV, 'CONCORDKV_SEGMENT_BYTES': '1m', **(env or {})})


def connect(launcher):
    def attempt():
        assert launcher.is_running(), f'the launcher has exited: {launcher.logged()}'
        return Client(launcher.address.split(':')[0])
    return until(attempt)


def refusal(cluster, folder, *words, env=None):
    """Return the log of a start that must fail."""
    with started(cluster, folder, *words, env=env) as launcher:
        until(lambda: not launcher.is_running() or '_started ' in launcher.logged())
        assert launcher.process.poll(), f'the launcher has started: {launcher.logged()}'
    return launcher.logged()


def freeze_folder(programs, top, folder):
    """Only the AOF has the keys `logged:*`. The launcher then changes imported keys."""
    words, kinds = FOLDERS[folder]
    with Cluster(programs, top / folder, NET) as cluster, \
            cluster.redis(*words) as (_, source):
        for name, size in writes.SIZES.items():
            writes.seed(source, name, size)
        writes.send(source, 'SET n 1; SET gone 1; SET lease 1 EX 9000000000; COPY n n DB 3; SAVE')
        writes.seed(source, 'logged:', writes.SIZES['small:'])
    with Cluster(programs, top, NET) as cluster, started(cluster, folder, *words) as launcher, \
            connect(launcher) as client:
        assert until(lambda: client('INCR', 'n')) == 2 and client('DEL', 'gone') == 1
        assert client('EXISTS', 'logged:hash') == (folder == 'aof')
        expected = contents.read(client, writes.write_scripts(client, 'served:'))
    found = re.findall(r'^(\w+) [0-9a-f]{16}$', (top / folder / MARK).read_text(), re.M)
    assert found == kinds, f'the mark of {folder} has {found}'
    return expected


def freeze(programs, top):
    (top / 'launcher').mkdir()
    return {folder: freeze_folder(programs, top / 'launcher', folder) for folder in FOLDERS}


def list_directives(source, cluster, options):
    """Each accepted directive with each of its choices, or else with the default of Redis.

    options: the values of a node, for the directives that Redis lacks."""
    with tempfile.TemporaryDirectory() as name:
        program = Path(name) / 'list'
        program.with_suffix('.c').write_text(LISTER)
        run(*CC, '-D_GNU_SOURCE', '-I', source, '-ffunction-sections', '-Wl,--gc-sections', '-o',
            program, program.with_suffix('.c'), source / 'dropin/directives.c')
        rows = [line.split('\t') for line in run(program).stdout.splitlines()]
    with cluster.redis() as (_, redis):
        defaults = {name.decode(): value.decode()
                    for name, value in contents.pairs(redis('CONFIG', 'GET', '*'))}
    defaults |= {'dir': '.', 'bind': '127.0.0.1', 'save': '60 1'}  # these were given to Redis
    defaults = {**options, 'cluster-password-file': '', **defaults}
    found = {'directive include /dev/null'}
    for names, values in rows:
        for name in names.split():
            former = {name.replace(*pair) for pair in FORMER} & defaults.keys()
            choices = [defaults.get(name, '1')] if values == '*' else values.split('|')
            found |= {f'directive {spelling} {value or chr(34) * 2}'
                      for spelling in former | {name} for value in choices}
    return found


def list_variables(source):
    """Those that the launcher reads, or passes to its import. The beacon only repeats options."""
    return {f'launcher-variable {name}' for path in source.glob('dropin/*.c')
            for name in re.findall(r'(?<!setenv\()"(CONCORDKV_[A-Z_]+)"', path.read_text())
            if path.name != 'beacon.c' and not re.search(NOT_OF_LAUNCHER, name)}


def list_image_variables(source):
    """Those of other images that take effect. DATA_DIR is only compared with `dir`."""
    text = (source / 'dropin/variables.c').read_text()
    ends = {*re.findall(r'\{"(\w+)", "[a-z-]+", "', text), *re.findall(r'\bfind\("(\w+)"', text)}
    found = {f'{brand}_{end}' for brand in BRANDS for end in ends - {'DATA_DIR'}}.union(
        re.findall(r'getenv\("(\w+)"', text),
        re.findall(r'\$\{((?:REDIS|VALKEY)_\w+)', (source / IMAGE_SCRIPT).read_text()))
    return {f'image-variable {name}' for name in found}


def check_directives(cluster, lines):
    """The launcher must serve with these lines of names.txt in its file."""
    conf = cluster.dir / 'redis.conf'
    conf.write_text(''.join(f'{line.removeprefix("directive ")}\n' for line in sorted(lines)))
    with started(cluster, 'directives', conf) as launcher, connect(launcher) as client:
        until(lambda: client('SET', 'k', 1))
