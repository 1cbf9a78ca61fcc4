#!/usr/bin/env python3
"""concordkv-bench kills the leader of a new cluster under load, counts the
requests, and finds the history valid. Argument: the program."""
import json
import pathlib
import subprocess
import sys
import tempfile

program, = sys.argv[1:]
for options, cause in ((['--fault', 'a<b&"c:1'], 'is invalid'),
                       (['--skew', '0,5'], 'such as 0.9'),
                       (['--duration', '5x'], '--duration: "5x" is not a time'),
                       (['-e', 'redis://:sesame@127.0.0.1', '--fault', 'kill'],
                        'needs --cluster'),
                       (['--prefix', 'a"b'], '--prefix takes'),
                       (['--cluster', 'local', '--fault', 'kil'], 'no fault kil'),
                       (['--cluster', 'local', '--port', '20001', '--fault', 'partition'],
                        'partition'),
                       (['--url=redis://:sesame@127.0.0.1'], "'--url' is unknown"),
                       (['redis://:sesame@127.0.0.1'], 'is no option')):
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
    assert 'leader killed' in (out / 'chart.svg').read_text()
