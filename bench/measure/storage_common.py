"""What the topics of storage.py share: servers, the load of bench/loads/records, and the kernel's
counts of bytes."""
import contextlib
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterator

import common
from common import Cluster, Node
from results import Sample

MIB, LOAD_LIMIT_S = 2**20, 1200
# common.redis turns the rewrites of the AOF off. This is the default of Redis.
REWRITES = ('--auto-aof-rewrite-percentage', 100)
# A busy machine must not cause an election.
PATIENT = ('--election-timeout-ms', 5000)


def load(server: Node, kind: str, **options: object) -> Sample:
    """Run a load to its end. By default, 8 clients send pipelines of 32 job records."""
    done = subprocess.run([str(common.LOADS / 'records'), '-to', server.address,
                           *(f'-{name}={value}' for name, value in options.items()), kind],
                          stdout=subprocess.PIPE, timeout=LOAD_LIMIT_S)
    report: Sample = json.loads(done.stdout or sys.exit(f'the load {kind} has failed'))
    return report


@contextlib.contextmanager
def cluster(port: int, programs: Path, *options: object, **named: Any) -> Iterator[Cluster]:
    """Run a cluster that has reached its feature level, on which its formats depend."""
    with common.cluster(port, ('--bootstrap-wait-ms', 0, *options), programs=programs,
                        **named) as made:
        common.wait(lambda: all(common.number(node, 'feature_level') ==
                                common.number(node, 'feature_level_supported')
                                for node in made.nodes), 'rise of the feature level')
        yield made


def written(server: Node) -> int:
    """The bytes that a server and its exited children have written to disks."""
    lines = Path(f'/proc/{server.process.pid}/io').read_text().splitlines()
    return int(dict(line.split(': ') for line in lines)['write_bytes'])


def received(server: Node) -> int:
    """The bytes that a server has received on the TCP connections that are still open."""
    sockets = common.run('ss', '--tcp', '--info', '--numeric', '--processes', '--oneline')
    return sum(map(int, re.findall(rf'pid={server.process.pid},.* bytes_received:(\d+)', sockets)))
