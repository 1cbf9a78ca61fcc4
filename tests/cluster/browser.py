#!/usr/bin/python3
"""The status page in headless Chromium; scripts/page-check runs it. Argument: concordkv. With a
directory as the second one, it takes the pictures of docs/MONITORING.md instead."""
import base64
import contextlib
import json
import os
import random
import select
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

from page_cluster import NODES, PASSWORD, Cluster
from testbed import WAIT_S, Failure, Gateway, until

PROGRAM = os.path.abspath(sys.argv.pop(1))
NAME = '<img/src=x/onerror=alert(1)>"\'&amp;</script>'


class Browser(contextlib.ExitStack):
    """One tab, driven by the DevTools protocol: JSON with a final NUL on descriptors 3 and 4."""

    def __init__(self):
        super().__init__()
        profile = self.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        # The sandbox is not available to root or in containers; only the nodes are visited.
        self.process = self.enter_context(subprocess.Popen([
            'sh', '-c', 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', 'sh', 'chromium',
            '--headless', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage',
            '--disable-background-networking', '--no-proxy-server', '--hide-scrollbars',
            '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
            '--remote-debugging-pipe', f'--user-data-dir={profile}'],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        self.callback(self.process.terminate)
        self.unread, self.n_calls, self.session, self.problems = b'', 0, {}, []
        tab = self.call('Target.createTarget', url='about:blank')
        self.session = self.call('Target.attachToTarget', flatten=True, **tab)
        self.call('Runtime.enable')
        self.call('Log.enable')
        self.resize(1200, 800)

    def receive(self):
        while b'\0' not in self.unread:
            assert select.select([self.process.stdout], [], [], WAIT_S)[0], 'Chromium hangs'
            part = self.process.stdout.read(1 << 20)
            assert part, 'Chromium has exited'
            self.unread += part
        text, self.unread = self.unread.split(b'\0', 1)
        return json.loads(text)

    def call(self, method, **params):
        self.n_calls += 1
        request = {'id': self.n_calls, 'method': method, 'params': params, **self.session}
        self.process.stdin.write(json.dumps(request).encode() + b'\0')
        while (message := self.receive()).get('id') != self.n_calls:
            # A violation of the policy is logged; so is each request to a dead node.
            source = message.get('params', {}).get('entry', {}).get('source', 'network')
            if message.get('method') == 'Runtime.exceptionThrown' or source != 'network':
                self.problems.append(message['params'])
        assert 'result' in message, message
        return message['result']

    def resize(self, width, height):
        self.call('Emulation.setDeviceMetricsOverride', width=width, height=height,
                  deviceScaleFactor=1, mobile=False)

    def open(self, address):
        self.call('Page.navigate', url=f'http://{address}/')

    def evaluate(self, code):
        return self.call('Runtime.evaluate', expression=code, returnByValue=True,
                         awaitPromise=True)['result'].get('value')

    def text(self, selector):
        return self.evaluate(f'document.querySelector("{selector}")?.textContent') or ''

    def expect(self, selector, text):
        try:
            until(lambda: text in self.text(selector))
        except Failure:
            raise AssertionError(f'no {text!r} in {self.text(selector)!r}; {self.problems}')

    def picture(self, path):
        width = self.evaluate('innerWidth')
        self.resize(width, self.evaluate('document.body.offsetHeight'))
        time.sleep(0.3)
        path.write_bytes(base64.b64decode(self.call('Page.captureScreenshot')['data']))


class Page(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, '--cluster-name', NAME))
        cls.tab = cls.enterClassContext(Browser())

    def setUp(self):
        self.leader, self.follower, self.other = self.cluster.heal()
        self.tab.problems.clear()

    def tearDown(self):
        self.assertEqual(self.tab.problems, [])

    def show(self, node):
        self.tab.open(self.cluster.node(node).http)
        self.tab.expect('#source', f'Reported by node {node}')
        self.tab.expect('#banner', 'Healthy')

    def row(self, node, table='members'):
        return f'#{table} tr:nth-child({node + 1})'

    def test_follower_shows_the_cluster_and_no_data(self):
        self.show(self.follower)
        self.cluster.call(self.leader, *['SET hidden hidden'] * 100, 'SAVE')
        self.tab.expect(self.row(self.leader), 'leader')
        self.tab.expect(self.row(self.other), 'agrees')
        self.tab.expect('#tiles', 'State hashesagree')
        until(lambda: self.tab.text(self.row(self.leader, 'storage') + ' :nth-child(3)') != '–')
        for chart, size in ('requests', 'height'), ('latency', 'x'):
            until(lambda: self.tab.evaluate(
                f'document.querySelector("#{chart} .first").getBBox().{size}'))
        self.assertNotIn('hidden', self.tab.evaluate('document.body.innerText'))

    def test_follower_shows_a_gateway_and_its_death(self):
        self.show(self.follower)
        gateway = Gateway(self.cluster)
        gateway.inline(f'AUTH {PASSWORD}', 'INCR n')
        self.tab.expect('#gateways', 'connected127.0.0.1:')
        gateway.kill()
        self.tab.expect('#gateways', 'disconnected')
        self.assertIn('0 of 1 connected', self.tab.evaluate('document.body.innerText'))

    def test_sick_node_and_closed_cluster_are_explained(self):
        self.show(self.follower)
        self.tab.expect('#tiles', 'tolerates 1 failure')

        def banner_after(change):
            return self.tab.evaluate(f'{change}; draw(); byId("banner").textContent')
        self.assertIn('Node 1 loses large packets. "concordctl doctor" has a remedy.  '
                      'One more failure would stop or slow the cluster.', banner_after(
                          'data.changes = []; data.failures_tolerated = 0; Object.assign('
                          'data.members[0], {condition: "sick", sickness: "large_packets"})'))
        self.assertIn('Closed for a restore', banner_after('data.closed_by = "restore"'))
        self.assertIn('Moving from Redis', banner_after(
            'data.closed_by = "move"; delete data.members[0].sickness'))

    def test_names_stay_text(self):
        self.show(self.leader)
        self.assertEqual(self.tab.text('#cluster'), NAME)
        self.assertEqual(self.tab.evaluate('document.images.length'), 0)

    def test_policy_forbids_markup_and_other_addresses(self):
        self.show(self.leader)
        self.assertEqual(self.tab.evaluate(
            'try { document.body.innerHTML = "<b>"; } catch (e) { e.name; }'), 'TypeError')
        self.tab.evaluate(f'fetch("http://{self.cluster.node(1).address}/").catch(() => 0)')
        until(lambda: self.tab.evaluate('1') and 'connect-src' in str(self.tab.problems))
        self.tab.problems.clear()

    def test_narrow_window_needs_no_scrolling(self):
        self.addCleanup(self.tab.resize, 1200, 800)
        self.tab.resize(360, 700)
        self.show(self.leader)
        self.assertEqual(self.tab.evaluate('document.documentElement.scrollWidth'), 360)
        self.assertEqual(self.tab.evaluate(
            '[...document.querySelectorAll(".scroll, td")]'
            '.filter(e => e.scrollWidth > e.clientWidth).map(e => e.textContent)'), [])

    def test_backup_and_refusal_of_another_member_are_shown(self):
        self.show(self.follower)
        self.cluster.call(self.leader, 'CONCORDKV BACKUP DONE')
        self.tab.expect('#tiles', ' agono continuous backup')
        self.addCleanup(self.cluster.call, self.other, 'CONFIG RESETSTAT')
        self.cluster.call(self.other, 'SETRANGE large 100000000 x')
        self.tab.expect('#tiles', f'Refused at limits1last: limit "value", node {self.other}')
        self.tab.expect('#banner', 'Requests were refused')

    def test_full_memory_is_shown(self):
        self.show(self.follower)
        self.addCleanup(self.cluster.call, self.leader, 'DEL ballast', 'CONFIG SET memory-max 0')
        self.cluster.call(self.leader, 'SETRANGE ballast 4000000 x', 'CONFIG SET memory-max 1m')
        self.tab.expect('#storage', 'MiBrefuses ordinary writes')

    def test_page_of_killed_leader_continues_from_another_member(self):
        until(lambda: len(self.cluster.status(self.other)['history']['age_ms']) >= 4)
        self.show(self.leader)
        self.cluster.node(self.leader).kill()
        self.tab.expect('#source', f'as node {self.leader} does not answer')
        self.tab.expect('#banner', f'took over from node {self.leader}')
        self.tab.expect('#banner', 'One more failure would stop the cluster')
        self.tab.expect(self.row(self.leader), 'down')
        self.tab.expect('#changes tr:nth-child(2)', f'node {self.leader} →')
        self.tab.expect('#changes tr:nth-child(2)', 'failure')
        self.cluster.heal()
        self.tab.expect('#source', f'Reported by node {self.leader}')
        for _ in 'as it is', 'opened again':
            self.tab.expect('#banner', 'Healthy')
            self.tab.expect('#changes', f'node {self.leader} →')
            until(lambda: self.tab.evaluate(
                'data.history.age_ms[0] > '
                f'1000 * data.members[{self.leader - 1}].uptime_s + 1000'))
            self.tab.call('Page.navigate', url='about:blank')
            until(lambda: self.tab.text('#banner') == '')
            self.show(self.leader)

    def test_page_of_frozen_leader_continues_from_another_member(self):
        self.show(self.leader)
        self.cluster.node(self.leader).freeze()
        self.tab.expect('#banner', f'took over from node {self.leader}')

    def test_last_node_shows_no_leader_and_then_its_last_state(self):
        self.show(self.follower)
        self.cluster.node(self.leader).kill()
        self.cluster.node(self.other).kill()
        self.tab.expect('#banner', 'No leader')
        self.cluster.node(self.follower).kill()
        self.tab.expect('#banner', f'Node {self.follower} does not answer')
        self.tab.expect(self.row(self.leader), 'down')
        self.cluster.heal()
        self.tab.expect('#banner', 'Healthy')


def load(cluster, node, stop):
    """Writes and reads of 100,000 keys."""
    while not stop.wait(0.02):
        keys = [f'key:{random.randrange(100000)}' for _ in range(60)]
        try:
            cluster.call(node, *(f'SET {key} {random.randbytes(100).hex()}' for key in keys[:20]))
            cluster.call(node, *(f'GET {key}' for key in keys[20:]))
        except OSError:
            node = node % len(NODES) + 1


def take_pictures(folder):
    with Cluster(PROGRAM, '--cluster-name', 'shop', '--snapshot-log-bytes', '4m',
                 '--memory-max', '1g') as cluster:
        leader, *_ = cluster.heal()
        stop = threading.Event()
        cluster.callback(stop.set)
        for node in NODES:
            threading.Thread(target=load, args=(cluster, node, stop)).start()
        tab = cluster.enter_context(Browser())
        tab.open(cluster.node(leader).http)
        time.sleep(40)
        cluster.call(leader, 'CONCORDKV BACKUP DONE')
        time.sleep(25)
        tab.expect('#banner', 'Healthy')
        tab.picture(folder / 'page.png')
        time.sleep(10)
        cluster.node(leader).kill()
        time.sleep(25)
        tab.expect('#banner', 'took over')
        tab.picture(folder / 'page-failover.png')
        if os.environ.get('PAGE_ALL'):
            tab.resize(360, 700)
            tab.picture(folder / 'page-failover-narrow.png')
            cluster.heal()
            tab.expect('#banner', 'Healthy')
            tab.resize(1200, 800)
            time.sleep(10)
            tab.picture(folder / 'page-returned.png')
            cluster.call(leader, 'SETRANGE large 100000000 x')
            tab.expect('#banner', 'refused')
            tab.resize(360, 700)
            tab.picture(folder / 'page-refused-narrow.png')


if len(sys.argv) > 1 and os.path.isdir(sys.argv[1]):
    take_pictures(Path(sys.argv[1]))
else:
    unittest.main()
