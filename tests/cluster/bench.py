#!/usr/bin/python3
"""concordkv-bench kills the leader of a new cluster under load, counts the
requests, and finds the history valid; with --retry once or a gateway also exact.
Argument: the program."""
import json
import os
import pathlib
import re
import socketserver
import subprocess
import sys
import tempfile
import threading

program, = sys.argv[1:]
for options, cause in ((['--fault', 'a<b&"c:1'], 'is invalid'),
                       (['--skew', '0,5'], 'such as 0.9'),
                       (['--retry', 'twice'], 'once or plain'),
                       (['--values', 'zero'], 'records or random'),
                       (['-e', '127.0.0.1:1', '--fault', 'damage'], 'needs --cluster'),
                       (['--cluster', 'local', '--fault', 'lag', '--mix', 'get=1'], 'need writes'),
                       (['--duration', '5x'], '--duration: "5x" is not a time'),
                       (['-e', 'redis://:sesame@127.0.0.1', '--fault', 'kill'],
                        'needs --cluster'),
                       (['-e', '127.0.0.1:1', '--gateway', 'new'], "'new' with --cluster"),
                       (['-e', '127.0.0.1:1', '--rate', '1000', '--duration', '6h'],
                        '20000 s at --rate 1000'),
                       (['--prefix', 'a"b'], '--prefix takes'),
                       (['--cluster', 'local', '--fault', 'kil'], 'no fault kil'),
                       (['--cluster', 'local', '--port', '20001', '--fault', 'partition'],
                        'partition'),
                       (['--cluster', 'local', '--port', '20001', '--fault', 'far'], ' need'),
                       (['--cluster', 'local', '--fault', 'slow-cpu-in'], 'no fault slow-cpu-in'),
                       (['-e', '127.0.0.1:1', '--at-follower'], 'need --cluster'),
                       (['--cluster', 'local', '--rate', '5', '--think-time', '1ms'],
                        'cannot be used with --rate'),
                       (['--url=redis://:sesame@127.0.0.1'], '--url is not an option'),
                       (['-psesame'], '-p is not an option'),
                       (['--c', '1'], '--c is not an option'),
                       (['-e127.0.0.1:1', '--gatew=new', '--'], "'new' with --cluster"),
                       (['redis://:sesame@127.0.0.1'], 'is not an option')):
    done = subprocess.run([program, *options], check=False, text=True, timeout=60,
                          capture_output=True)
    assert done.returncode == 2 and cause in done.stderr, done.stderr
    assert 'sesame' not in done.stderr

with tempfile.TemporaryDirectory() as folder:
    out = pathlib.Path(folder)
    command = [program, '--cluster', 'local', '--fault', 'kill', '--rate', '500',
               '--mix', 'GET=40, set=40,cas=10,incr=10,', '--keys', '50',
               '--warm-up', '100ms', '--hold', '200ms', '--gap', '200ms',
               '--value-bytes', '0.1KiB', '--out', folder]
    done = subprocess.run(command, check=False, text=True, timeout=120,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    print(done.stdout)
    assert done.returncode == 0
    assert re.search(r'^Linearizable: .*\nLongest outage: .* ms \(kill, node \d\)', done.stdout,
                     re.M)

    report = json.loads((out / 'report.json').read_text())
    lines = [json.loads(line) for line in (out / 'history.jsonl').open()]
    requests = [line for line in lines if 'op' in line]
    assert {r['op'] for r in requests} == {'get', 'set', 'cas', 'incr'}
    # The report does not count filling, warm-up and the last reads.
    counted = sum(report['outcomes'].values())
    assert 100 < counted < len(requests), (counted, len(requests))
    assert sum(r['outcome'] != 'ok' for r in requests) < len(requests) / 4

    assert [line['fault'] for line in lines if 'fault' in line] == ['kill']
    fault, = report['faults']
    assert fault['write_outage_ms']['n'] == 1
    assert fault['write_outage_ms']['max'] > 0
    assert fault['other_write_stall_ms']['n'] == 1
    assert fault['new_leader_ms']['n'] == 1
    assert report['valid'], report['verdict']
    stop = report['longest_stop']
    assert stop['ms'] >= max(fault['write_outage_ms']['max'], fault['other_write_stall_ms']['max'])
    assert re.search(rf"^Longest stop of the run: .*\({stop['context']}\)", done.stdout, re.M)
    assert (out / 'report.txt').read_text() in done.stdout
    assert 'nodes: sync always' in done.stdout and 'power failure' not in done.stdout
    chart = (out / 'chart.svg').read_text()
    assert 'leader killed' in chart
    outage = re.search(r'^Longest outage: .* for ([\d.]+ ms)', done.stdout, re.M)[1]
    assert f'>Longest outage: {outage} (leader killed)<' in chart and f'>outage {outage}<' in chart
    assert chart.index('Linearizable') < chart.index('sync always')
    width = float(re.search(r'class="outage" d="M[\d.]+ 0h([\d.]+)', chart)[1])
    assert width <= 1.6 + 720 * fault['write_outage_ms']['max'] / 1000 / report['seconds'], width
    heading = (out / 'report.txt').read_text().split('\n\n')[0]
    assert heading.startswith(f"ConcordKV {report['release']} on 3 nodes: sync always"), heading
    assert 'Load: 500 requests/s' in heading and 'Values: 102 bytes' in heading, heading
    assert ' '.join(heading.split()) in ' '.join(re.findall('>([^<]+)</text>', chart))
    assert f"Failed requests: {counted - report['outcomes']['ok']} of {counted}<" in chart

    done = subprocess.run(
        [program, '--cluster', 'local', '--voters', '5', '--fault', 'slow-cpu', '--at-follower',
         '--think-time', '20ms', '--connections', '5', '--keys', '5', '--warm-up', '0',
         '--timeout', '60s', '--hold', '200ms', '--gap', '300ms', '--out', folder],
        check=True, text=True, timeout=240, stdout=subprocess.PIPE)
    print(done.stdout)
    report, chart = json.loads((out / 'report.json').read_text()), (out / 'chart.svg').read_text()
    fault, = report['occurrences']
    assert fault['at_follower'] and 'follower starved' in chart
    assert 'node_started' in (out / 'node5/log').read_text()
    assert sum(report['outcomes'].values()) <= 5 * (report['seconds'] / 0.010 + 1)
    if 'healthy_per_second' in report:  # unless the machine stalled until the fault
        recovery = re.search(r'^Recovery: (90% .*)\.$', done.stdout, re.M)[1]
        assert recovery in chart and ('not come back' in recovery) == (fault['recovery_ms'] is None)

    done = subprocess.run(
        [program, '--cluster', 'local', '--fault', 'kill', '--retry', 'once', '--json',
         '--mix', 'get=1,set=1,cas=1,del=1,incr=8,push=4,pop=3', '--connections', '6', '--pipeline', '4',
         '--keys', '200', '--warm-up', '0', '--hold', '50ms', '--gap', '50ms', '--out', folder],
        check=False, text=True, timeout=120, stdout=subprocess.PIPE)
    print(done.stdout)
    assert done.returncode == 0
    report = json.loads(done.stdout)
    assert 'yes: 0 unknown' in report['verdict'] and report['jobs']['pushed'] > 0
    lines = [json.loads(line) for line in (out / 'history.jsonl').open()]
    assert {line['outcome'] for line in lines if 'op' in line} == {'ok'}

    # Without the right to create namespaces, the nodes cannot be partitioned.
    faults = ['kill', 'terminate', 'pause']
    if subprocess.call(['unshare', '--net', '--mount', 'true'], stderr=subprocess.DEVNULL) == 0:
        faults.append('partition')
    done = subprocess.run(
        [program, '--cluster', 'local', '--gateway', 'new', '--json', '--rate', '1000',
         *(f'--fault={fault}' for fault in faults), '--mix', 'get=2,set=1,cas=1,del=1,incr=5,push=3,pop=2',
         '--connections', '6', '--pipeline', '4', '--keys', '50', '--warm-up', '0', '--timeout',
         '60s', '--hold', '700ms', '--gap', '50ms', '--out', folder],
        env={**os.environ, 'CONCORDKV_GATEWAY_WAIT_MS': '60000', 'PATH': '/usr/bin:/bin'},
        check=False, text=True, timeout=240, stdout=subprocess.PIPE)
    print(done.stdout)
    assert done.returncode == 0
    assert 'yes: 0 unknown' in json.loads(done.stdout)['verdict']
    assert json.loads(done.stdout)['jobs']['pushed'] > 0
    usage = json.loads(done.stdout)['usage']
    for role in 'leader', 'follower', 'gateway':
        assert usage[role]['cpu_percent'] > 0 and usage[role]['peak_memory_bytes'] > 1 << 20, usage
        assert (usage[role].get('written_bytes_per_second', 0) > 0) == (role != 'gateway'), usage
    for fault in json.loads(done.stdout)['occurrences']:
        assert fault['recovery_ms'] is None or fault['recovery_ms'] >= fault['write_outage_ms']
    lines = [json.loads(line) for line in (out / 'history.jsonl').open()]
    assert {line['outcome'] for line in lines if 'op' in line} == {'ok'}

    # Only --exact minds an unknown outcome.
    for options, code in (([], 0), (['--exact'], 1), (['--exact', '--json'], 1)):
        done = subprocess.run(
            [pathlib.Path(program).with_name('concordkv-check'), *options, '-'], check=False,
            input=b'{"op":"incr","key":"c","start":1,"end":2,"outcome":"unknown"}\n',
            timeout=60, stdout=subprocess.PIPE)
        assert done.returncode == code, done.stdout
    assert json.loads(done.stdout)['exact'] is False


class Unreliable(socketserver.StreamRequestHandler):
    """Fails the first tries of the first SET, each in another way."""
    def handle(self):
        while head := self.rfile.readline():
            words = [self.rfile.readline() and self.rfile.readline().strip()
                     for _ in range(int(head[1:]))]
            reply = b'$11\r\nrole:master' if words[0] == b'INFO' else b'+OK'
            if b'SET' in words:
                tries.append(words)
                reply = failures.pop(0) if failures else reply
            if reply is None:
                return
            self.wfile.write(reply + b'\r\n')


with socketserver.ThreadingTCPServer(('127.0.0.1', 0), Unreliable) as server:
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    for mode, command in (('once', b'ONCE'), ('plain', b'SET')):
        tries, failures = [], [None, b'-UNKNOWN', b'-CLUSTERDOWN']
        done = subprocess.run(
            [program, '-e', f'127.0.0.1:{server.server_address[1]}', '--no-watch', '--json',
             '--retry', mode, '--mix', 'set=1', '--keys', '2', '--connections', '1',
             '--warm-up', '0', '--timeout', '60s', '--duration', '50ms'],
            check=False, timeout=120, stdout=subprocess.PIPE)  # 2 if it stalls for the duration
        assert json.loads(done.stdout)['retries'] == 3 and tries[0][0] == command
        assert tries[1:4] == [tries[0]] * 3 and tries[4][1] != tries[0][1]
    server.shutdown()
