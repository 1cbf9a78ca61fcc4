#!/usr/bin/python3
"""CLIENT TRACKING with REDIRECT, on a node and through gateways, compared with a real Redis.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import contextlib
import itertools
import re
import unittest

from testbed import Cluster, Connection, Gateway, Redis, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
CHANNEL = '__redis__:invalidate'
UNKNOWN = 'ERR The client ID you want redirect to does not exist'


def answers(server):
    with contextlib.suppress(OSError):
        return server.call('PING')
    return None


def plain(reply, number):
    """Return a reply that can be compared: without the id, and with the text of errors."""
    if isinstance(reply, list):
        return [plain(item, number) for item in reply]
    return str(reply) if isinstance(reply, Refusal) else 'id' if reply == number else reply


class Redirect(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1)).start()
        cls.servers = cls.cluster.nodes[0], Gateway(cls.cluster)
        cls.redis = cls.enterClassContext(Redis(cls.cluster.dir)).start()
        until(lambda: answers(cls.redis))

    def connect(self, server, protocol=2):
        c = self.enterContext(Connection(server.port, limit_s=15))
        if protocol == 3:
            c.call('HELLO', 3)
        return c

    def target(self, server, protocol=2):
        c = self.connect(server, protocol)
        number = c.call('CLIENT', 'ID')
        if protocol == 2:
            c.call('SUBSCRIBE', CHANNEL)
        return c, number

    def source(self, server, number, protocol=2):
        """Return a connection that has cached the key k."""
        c = self.connect(server, protocol)
        self.assertEqual(c.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', number), 'OK')
        c.call('GET', 'k')
        return c

    def transcript(self, server, protocols, options):
        target, number = self.target(server, protocols[0])
        source, writer, lines = self.connect(server, protocols[1]), self.connect(server), []
        writer.call('FLUSHALL')
        on = f'CLIENT TRACKING ON REDIRECT {number} {options}'
        caching = {'OPTIN': ['CLIENT CACHING YES'], 'OPTOUT': ['CLIENT CACHING NO']}
        for c, requests in (
                (source, [f'CLIENT TRACKING ON REDIRECT {n}' for n in (10**15, 0, -1, 'x', '')]),
                (source, [f'{on} REDIRECT {number}', 'CLIENT GETREDIR']),
                (source, [on, 'CLIENT GETREDIR']),
                (source, ['CLIENT TRACKINGINFO', *caching.get(options, []), 'GET a1', 'GET b1',
                          'GET a2']),
                (writer, ['SET a1 1']), (writer, ['SET b1 1']), (source, ['SET a2 1']),
                (writer, ['SET a1 2']), (writer, ['FLUSHALL']),
                (source, ['MULTI', 'GET a1', 'EXEC']), (writer, ['SET a1 4']), (source, ['GET a1']),
                (source, ['CLIENT TRACKING OFF', 'CLIENT GETREDIR']), (writer, ['SET a1 3'])):
            c.send(*map(str.split, requests))
            lines += [c.receive() for _ in requests]
            source.call('PING')  # its invalidations precede this reply
            target.send(['PING'])
            while (message := target.receive()) not in ('PONG', ['pong', '']):
                lines.append(message)
        self.assertTrue(any('invalidate' in str(line) for line in lines))
        return plain(lines, number)

    def test_replies_and_messages_equal_those_of_redis(self):
        for protocols, options in itertools.product(
                itertools.product((2, 3), repeat=2),
                ('', 'NOLOOP', 'BCAST', 'BCAST PREFIX a NOLOOP', 'OPTIN', 'OPTOUT')):
            want = self.transcript(self.redis, protocols, options)
            for server in self.servers:
                with self.subTest(server=str(server), protocols=protocols, options=options):
                    self.assertEqual(self.transcript(server, protocols, options), want)

    def test_closed_target_is_reported(self):
        for server in self.redis, *self.servers:
            target, number = self.target(server)
            old, new = self.source(server, number), self.source(server, number, 3)
            target.call('QUIT')
            self.assertEqual(target.input.read(), b'')
            server.call('SET', 'k', 1)
            self.assertEqual(new.receive(), ['tracking-redir-broken', number])
            self.assertEqual(new.call('CLIENT', 'TRACKINGINFO')[:4],
                             ['flags', ['on', 'broken_redirect'], 'redirect', number])
            self.assertRaisesRegex(Refusal, UNKNOWN, self.source, server, number)
            if server is not self.redis:
                self.assertEqual(old.input.read(), b'')

    def test_closed_source_invalidates_its_keys(self):
        for server in self.servers:
            target, number = self.target(server)
            self.source(server, number).__exit__()
            self.assertEqual(target.receive(), ['message', CHANNEL, ['k']])

    def test_late_subscriber_drops_all_keys(self):
        for server in self.servers:
            target = self.connect(server)
            hello = target.call('HELLO', 2)
            self.source(server, hello[hello.index('id') + 1]).call('SET', 'k', 1)
            self.assertEqual(target.call('GET', 'k'), '1')
            self.assertEqual(target.call('SUBSCRIBE', CHANNEL), ['subscribe', CHANNEL, 1])
            self.assertEqual(target.receive(), ['message', CHANNEL, None])

    def test_transaction_cannot_switch_tracking(self):
        for server in self.servers:
            target = self.connect(server, 3)
            source = self.source(server, target.call('CLIENT', 'INFO').split()[0].split('=')[1])
            source.send(['MULTI'], ['CLIENT', 'TRACKING', 'ON', 'REDIRECT', self.target(server)[1]],
                        ['EXEC'], ['SET', 'k', 1])
            self.assertRegex(str([source.receive() for _ in range(4)]), 'not allowed.*EXECABORT')
            self.assertEqual(target.receive(), ['invalidate', ['k']])

    def test_id_from_elsewhere_is_unknown(self):
        for here, there in itertools.permutations((*self.servers, Gateway(self.cluster)), 2):
            self.assertRaisesRegex(Refusal, UNKNOWN, self.source, here, self.target(there)[1])

    def test_id_survives_failovers_and_names_no_other_client(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        gateways = [Gateway(cluster, '--route', route) for route in ('leader', 'nearest')]
        targets = [self.target(gateway, 3) for gateway in gateways]
        sources = [self.source(g, number) for g, (_, number) in zip(gateways, targets)]
        subscriber = self.connect(gateways[0])
        subscriber.call('CLIENT', 'SETNAME', 'subscriber')
        first_id = subscriber.call('CLIENT', 'ID')
        subscriber.call('SUBSCRIBE', CHANNEL)
        for node in cluster.nodes:  # one of them is each gateway's node
            old_id = node.call('CLIENT', 'ID')
            node.kill()
            cluster.start()
            self.assertGreater(abs(node.call('CLIENT', 'ID') - old_id), 100)
        for gateway, (target, number), source in zip(gateways, targets, sources):
            self.assertEqual(target.receive(), ['invalidate', ['k']])
            self.assertEqual(source.call('CLIENT', 'GETREDIR'), number)
            for reader, key in (source, 'old'), (self.source(gateway, number), 'new'):
                reader.call('GET', key)
                gateway.call('SET', key, 1)
                self.assertEqual(target.receive(), ['invalidate', [key]])
        # StackExchange.Redis hides CLIENT ID, so its users read the id from the list.
        subscriber.call('PING')
        listed = re.search(r'id=(\d+) .*name=subscriber', sources[0].call('CLIENT', 'LIST'))[1]
        self.assertNotEqual(int(listed), first_id)
        self.source(gateways[0], listed)
        gateways[0].call('SET', 'k', 1)
        self.assertEqual(subscriber.receive(), ['message', CHANNEL, ['k']])


if __name__ == '__main__':
    unittest.main()
