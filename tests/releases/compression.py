"""One node whose log begins plain, and then gets compressed frames,
and the marks of replies whose scripts have read undeclared keys."""
import random
import struct
import time

import contents
import writes
from gateways import Link
from nodes import Cluster, inspect, until

NET = 12
TEXT = 'a job record ' * 2000
PLAIN, COMPRESSED = 2, 3  # the versions of a segment
READING = "redis.call('incr', KEYS[1]) return redis.call('get', 'undeclared')"
DECLARING = "return redis.call('incr', KEYS[1])"
# The requests of a caching client, and whether their stored replies have the mark.
MARKS = {f'EVAL "{READING}" 1 Kcalls': True,
         f'EVAL "{DECLARING}" 1 Kcalls': False,
         f'MULTI; INCR Kcalls; EVAL "{READING}" 1 Kcalls; EXEC': True,
         'INCR Kcalls': False}
SESSIONS = {'in-snapshot:': 1, 'in-log:': 2}


def list_segments(ctl, directory):
    """Those of `inspect log`, each with the version in its header."""
    segments = inspect(ctl, 'log', directory)['segments']
    for segment in segments:
        with open(segment['file'], 'rb') as file:
            segment['version'], = struct.unpack('<8xI', file.read(12))
    return segments


def write_values(client, prefix):
    """Values that compress, one that does not, and one that is too small."""
    for i in range(3):
        client('SET', f'{prefix}text{i}', TEXT)
        client('APPEND', f'{prefix}appended', TEXT)
    client('SET', f'{prefix}noise', random.Random(1).randbytes(6000))
    client('INCR', f'{prefix}small')


def write_marks(cluster, prefix):
    """Return the slots with a mark."""
    wanted = []
    with cluster.client(1) as node:
        link = Link(node, SESSIONS[prefix])
        guest = link.open()
        writes.send(guest, 'HELLO 3; CLIENT TRACKING ON')
        for request, is_marked in MARKS.items():
            writes.send(guest, request, prefix)
            wanted += [len(link.requests) - 1] * is_marked
        link.resume(2)
    assert link.marked == wanted, f'the slots {link.marked} have a mark, instead of {wanted}'
    return wanted


def write_log(cluster):
    cluster.start(1, '--compression=no')
    cluster.wait_healthy()
    with cluster.client(1) as client:
        client('CONFIG', 'SET', 'trailing-entries', 1000000)
        write_values(client, 'plain:')
        client('CONFIG', 'SET', 'compression', 'auto')
        marks = {SESSIONS['in-snapshot:']: write_marks(cluster, 'in-snapshot:')}
        cluster.ctl('compact')
        marks[SESSIONS['in-log:']] = write_marks(cluster, 'in-log:')

        def saves_bytes():
            write_values(client, 'risen:')
            info = client.info()
            return int(info['log_raw_bytes']) - int(info['log_stored_bytes']) > 4 * len(TEXT)
        until(saves_bytes)
        scripts = writes.write_scripts(client, 'risen:')
        write_values(client, 'last:')
        return {'contents': contents.read(client, scripts), 'marks': marks}


def freeze(programs, top):
    ctl = programs / 'concordctl'
    with Cluster(programs, top / 'compressed', NET, n_nodes=1, segment='4m') as cluster:
        expected = write_log(cluster)
    segments = list_segments(ctl, top / 'compressed/1')
    assert segments[0]['version'] == PLAIN and segments[0]['entries'], segments
    assert any(s['version'] == COMPRESSED and 0 < s['compressed_frames'] < s['frames']
               for s in segments), f'no segment has both kinds of frames: {segments}'
    return {**expected, 'time': int(time.time())}
