#!/usr/bin/python3
"""The import and SAVE in a container with 128 MiB, in the image that replaces Redis.
Argument: the image."""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / 'lib'))

from testbed import PROGRAM_S, Connection, Redis, Refusal, free_port, until  # noqa: E402

IMAGE = sys.argv.pop(1)
ENGINE = 'docker'
N_KEYS = 78000  # Redis needs 83 MiB for them


def engine(*words):
    done = subprocess.run([ENGINE, *map(str, words)], text=True, timeout=PROGRAM_S, check=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.stdout.strip()


def write(port, n, command=lambda i: ('SET', f'key:{i}')):
    with Connection(port) as client:
        for first in range(0, n, 100):
            client.send(*((*command(i), os.urandom(1000)) for i in range(first, first + 100)))
            for _ in range(100):
                if isinstance(reply := client.receive(), Refusal):
                    raise reply


class Memory(unittest.TestCase):
    def start(self, *options, **data):
        """Start the image on the dump.rdb of a Redis, and wait until it serves or exits."""
        with tempfile.TemporaryDirectory() as root, Redis(root) as redis:
            redis.start()
            until(lambda: redis.call('PING'))
            write(redis.port, **data)
            redis.call('SAVE')
            self.port = free_port()
            self.name = engine('create', '--memory', '128m', '--memory-swap', '128m',
                               '--publish', f'127.0.0.1:{self.port}:6379', IMAGE, *options)
            self.addCleanup(engine, 'rm', '--force', '--volumes', self.name)
            engine('cp', redis.dir / 'dump.rdb', f'{self.name}:/data/')
        engine('start', self.name)
        until(lambda: not self.is_running() or self.call('DBSIZE'), limit_s=PROGRAM_S)

    def is_running(self):
        return engine('inspect', '--format', '{{.State.Running}}', self.name) == 'true'

    def call(self, *words):
        with Connection(self.port) as client:
            return client.call(*words)

    def test_save_fits_next_to_the_data_and_never_ends_the_node(self):
        self.start('--maxmemory', '100mb', n=N_KEYS)
        self.assertEqual(self.call('SAVE'), 'OK')

        # The save waits for its old file, which is a pipe, while every page changes.
        engine('exec', self.name, 'sh', '-c', 'rm dump.rdb && mkfifo dump.rdb')
        self.call('BGSAVE')
        write(self.port, N_KEYS)
        until(lambda: 'rdb_last_bgsave_status:err' in self.call('INFO', 'persistence'))
        self.assertRegex(engine('logs', self.name), 'rdb_save_failed .*memory')
        engine('exec', self.name, 'rm', 'dump.rdb')
        self.assertEqual((self.call('DBSIZE'), self.call('SAVE')), (N_KEYS, 'OK'))

    def test_large_collection_is_saved_in_pieces(self):
        self.start('--maxmemory', '100mb', n=100, command=lambda i: ('RPUSH', 'jobs'))
        write(self.port, 70000, lambda i: ('RPUSH', 'jobs'))
        self.assertEqual(self.call('SAVE'), 'OK')

    def test_data_above_the_default_limit_name_both_sizes(self):
        self.start(n=N_KEYS)
        self.assertRegex(engine('logs', self.name),
                         r'set maxmemory \d+mb or more, and give the container at least \d+ MiB$')

    def test_data_above_the_container_ask_for_its_memory(self):
        self.start(n=2 * N_KEYS)
        self.assertIn('give the container more memory', engine('logs', self.name))
        self.assertNotIn(' --', engine('logs', self.name))


if __name__ == '__main__':
    unittest.main()
