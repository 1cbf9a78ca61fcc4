#!/usr/bin/python3
"""Sends the commands of two programs that Debian lacks, through a killed and a frozen
leader: the Redis adapter 8.3 of socket.io, and the metadata engine of JuiceFS 1.3.

  sequences.py CONCORDCTL CLUSTER_DIR FIRST_PORT FIRST_SENTINEL_PORT"""
import itertools
import os
import signal
import struct
import subprocess
import sys
import threading
import time

import redis
from redis.sentinel import Sentinel

CTL, DIR = sys.argv[1:3]
PORTS = [int(sys.argv[3]) + i for i in range(3)]
SENTINELS = [('127.0.0.1', int(sys.argv[4]) + i) for i in range(3)]
LOST = (redis.ConnectionError, redis.TimeoutError)


def wait_for(what, condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, f'timeout: {what}'
        time.sleep(0.02)


def sentinel(timeout=60):
    return Sentinel(SENTINELS, socket_timeout=timeout, socket_connect_timeout=timeout)


def is_failover(error):
    return isinstance(error, LOST + (redis.exceptions.ClusterDownError,)) or \
        str(error).startswith(('UNKNOWN', 'CLUSTERDOWN'))


class SocketServer:
    """A server of socket.io that is connected to one node."""
    REQUEST, RESPONSE = 'socket.io-request#/#', 'socket.io-response#/#'

    def __init__(self, port):
        self.port = port
        self.publisher = redis.Redis(port=port, socket_timeout=60)
        self.subscriber = self.publisher.pubsub()
        self.subscriber.psubscribe('socket.io#/#*')
        self.subscriber.subscribe(self.REQUEST, self.RESPONSE, f'{self.RESPONSE}{port}#')
        for _ in range(4):
            assert self.receive()['type'].endswith('subscribe')

    def receive(self):
        return self.subscriber.handle_message(self.subscriber.parse_response())

    def count(self):
        return self.publisher.pubsub_numsub(self.REQUEST)[0][1]


def check_sockets(servers):
    """Each server broadcasts to a room, and fetches the sockets of all servers."""
    for asker in servers:
        # The adapter waits for as many responses as this count says.
        wait_for('the count of servers', lambda: asker.count() == len(servers))
        asker.publisher.publish('socket.io#/#room#', b'\x93\xa0\x00')
        asker.publisher.publish(SocketServer.REQUEST, 'fetch')
        for server in servers:
            assert server.receive()['data'] == b'\x93\xa0\x00'
            assert server.receive()['data'] == b'fetch'
            server.publisher.publish(SocketServer.RESPONSE, server.port)
        for server in servers:
            assert [int(server.receive()['data']) for _ in servers] == \
                [other.port for other in servers]


class Mount(threading.Thread):
    """A client of JuiceFS that creates and writes files in the root directory."""
    # Like its lookup, this unpacks an entry and reads a key that it has not declared.
    LOOKUP = """local _, inode = struct.unpack('>BI8', redis.call('HGET', KEYS[1], KEYS[2]))
                return {inode, redis.call('GET', string.format('i%.f', inode))}"""

    def __init__(self, number):
        super().__init__(daemon=True)
        self.number, self.written, self.must_stop, self.is_done = number, [], False, False
        patient = sentinel().master_for('concordkv')
        patient.zadd('allSessions', {number: 1})
        patient.hset('sessionInfos', number, '{}')
        self.lookup = patient.script_load(self.LOOKUP)
        self.client = sentinel(timeout=1).master_for('concordkv')

    def create(self, name):
        inode = self.client.incrby('nextinode', 1024) + 1

        def make_node(pipe):
            n_entries = int(pipe.get('i1'))
            exists = pipe.hget('d1', name)  # an earlier try has taken effect
            pipe.multi()
            if not exists:
                pipe.set(f'i{inode}', 0).set('i1', n_entries + 1)
                pipe.hset('d1', name, struct.pack('>BQ', 1, inode))
                pipe.incrby('usedSpace', 4096).incr('totalInodes')

        self.client.transaction(make_node, 'i1', 'd1')

    def write(self, name):
        inode, _ = self.client.evalsha(self.lookup, 2, 'd1', name)

        def add_slice(pipe):
            length = int(pipe.get(f'i{inode}'))
            pipe.multi()
            pipe.rpush(f'c{inode}_0', bytes(24)).set(f'i{inode}', length + 1)

        self.client.transaction(add_slice, f'i{inode}')

    def run(self):
        for i in itertools.takewhile(lambda _: not self.must_stop, range(100000)):
            name = f'{self.number}.{i}'
            try:
                self.create(name)
                self.write(name)
                self.written.append(name)
            except redis.RedisError as error:  # JuiceFS fails this one call
                if not is_failover(error):
                    raise
            time.sleep(0.01)
        self.is_done = True


def write_files(mounts):
    for mount in mounts:
        goal = len(mount.written) + 10
        wait_for('more files', lambda: len(mount.written) >= goal or not mount.is_alive())
        assert mount.is_alive()


def check_volume(mounts):
    """No written file is lost, and no transaction was applied in part."""
    for mount in mounts:
        mount.must_stop = True
        mount.join(60)
        assert mount.is_done
    client = redis.Redis(port=PORTS[0])
    inodes = {name.decode(): struct.unpack('>BQ', entry)[1]
              for name, entry in client.hscan_iter('d1')}
    n = len(inodes)
    assert len(set(inodes.values())) == n
    assert list(map(int, client.mget('i1', 'totalInodes', 'usedSpace'))) == [n, n, 4096 * n]
    written = {name for mount in mounts for name in mount.written}
    assert written <= set(inodes)
    for name, inode in inodes.items():
        assert int(client.get(f'i{inode}')) == client.llen(f'c{inode}_0') >= (name in written)
    print(f'{len(written)} files were written, {n} exist')


def check_face(client):
    """JuiceFS takes other key names on a cluster, and warns about the two fields."""
    try:
        client.execute_command('CLUSTER', 'INFO')
    except redis.ResponseError as error:
        assert 'cluster mode' not in str(error)
    else:
        raise AssertionError('CLUSTER INFO has succeeded')
    info = client.info()
    assert (info['aof_enabled'], info['maxmemory_policy']) == (1, 'noeviction')


def ctl(*words):
    subprocess.run([CTL, *words], check=True, timeout=90, stdout=subprocess.DEVNULL)


def main():
    first = redis.Redis(port=PORTS[0])
    check_face(first)
    first.set('i1', 0)
    mounts = [Mount(number) for number in (1, 2)]
    for mount in mounts:
        mount.start()
    servers = {port: SocketServer(port) for port in PORTS}
    check_sockets(servers.values())
    write_files(mounts)

    for fault in signal.SIGKILL, signal.SIGSTOP:
        leader = sentinel().discover_master('concordkv')[1]
        pid = redis.Redis(port=leader).info()['process_id']
        os.kill(pid, fault)
        try:
            lost = servers.pop(leader)
            write_files(mounts)
            check_sockets(servers.values())
            lost.subscriber.close()
        finally:
            if fault == signal.SIGSTOP:
                os.kill(pid, signal.SIGCONT)
        ctl('local', 'up', '--dir', DIR)
        ctl('wait-healthy', '--nodes', '3', '--timeout', '60', '--endpoints', f'127.0.0.1:{leader}')
        servers[leader] = SocketServer(leader)
        check_sockets(servers.values())
        print(f'both have continued after {fault.name} of the leader')
    check_volume(mounts)


main()
