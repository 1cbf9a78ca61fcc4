#!/usr/bin/python3
"""Each argument of concordctl takes effect or is reported, and each verb recognizes each kind of
source. Arguments: concordctl concordkv."""
import json
import os
import re
import shutil
import subprocess
import unittest

from testbed import Cluster, Connection, Ctl, take_programs, until

CTL, PROGRAM = take_programs()
MATCHES = '--match a* --match nothing --match *b --match c'


class Arguments(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1)).start()
        cls.dir, cls.node = cls.cluster.dir, cls.cluster.nodes[0]
        (cls.dir / 'rclone.conf').write_text(f'[far]\ntype = alias\nremote = {cls.dir}/bucket\n')
        cls.ctl = Ctl(CTL, cwd=cls.dir, env={
            'CONCORDKV_ENDPOINTS': cls.node.address, 'RCLONE_CONFIG': f'{cls.dir}/rclone.conf'})
        cls.call = cls.enterClassContext(Connection(cls.node.port)).call
        # More than one page of SCAN for each of two patterns, which overlap.
        cls.matching = sorted([f'{x}{i}{y}' for i in range(700) for x, y in ('aa', 'ab', 'bb')]
                              + ['c'])
        cls.fill()
        follower = cls.ctl.start('backup backup --follow --every 100ms')
        try:
            until(lambda: any(cls.dir.glob('backup/history-*/log/END')))
            for command in ('SET', 'c', 1), ('INCR', 'd'), ('APPEND', 'aa', ''), ('DEL', 'aa'):
                cls.call(*command)
        finally:
            follower.terminate()
            cls.ctl.finish(follower, None)
        for name in 'dump.rdb', 'keys.jsonl', 'keys.resp':
            cls.ctl('export', name)
        cls.node.stop()
        shutil.copytree(cls.node.dir, cls.dir / 'stopped')
        cls.cluster.start()
        cls.call = cls.enterClassContext(Connection(cls.node.port)).call

    @classmethod
    def fill(cls):
        cls.call('MSET', *(word for key in [*cls.matching, 'ba', 'd'] for word in (key, 1)))

    def setUp(self):
        self.fill()

    def keys(self, options=''):
        return sorted(self.ctl(f'scan {options}').split())

    def test_patterns_add_up_in_each_verb(self):
        self.assertEqual(self.keys(MATCHES), self.matching)
        self.assertEqual(len(self.keys(f'{MATCHES} --limit 1500')), 1500)
        lines = self.ctl(f'export --all-dbs {MATCHES}').splitlines()
        self.assertEqual(sorted(json.loads(line)['key'] for line in lines), self.matching)
        self.ctl(f'export some.rdb {MATCHES}')
        for line in 'import some.rdb', f'restore backup --online {MATCHES}':
            self.call('FLUSHALL')
            self.ctl(line)
            self.assertEqual(self.keys(), self.matching, line)

    def test_filters_of_the_log_add_up(self):
        found = self.ctl('inspect log backup --match aa --match d --command incr --command del')
        self.assertEqual(re.findall('SET|INCR|APPEND|DEL', found), ['INCR', 'DEL'])

    def test_options_without_effect_are_reported(self):
        for line, option in (('get c --raw -o json', 'output'),
                             ('leader --address -o json', 'output'),
                             ('inspect log backup --from-index 2', 'from-index'),
                             ('inspect snapshot stopped --limit 1', 'limit'),
                             ('import dump.rdb --delimiter ;', 'delimiter'),
                             ('import keys.jsonl --header yes', 'header'),
                             ('verify backup --tls', 'tls'),
                             ('export old.rdb --from-backup backup --direct', 'direct')):
            self.assertIn(f'--{option} has no effect', self.ctl.run(line).stderr, line)
        self.assertNotIn('warning', self.ctl.run('inspect log backup --entries --limit 1').stderr)

    def sources(self):
        """Return each kind of source with the verbs that read it, and the cause of a refusal."""
        def first(pattern):
            return min(self.dir.glob(pattern)).relative_to(self.dir)
        shutil.copytree(self.dir / 'backup', self.dir / 'bucket/kv',
                        ignore=lambda _, names: [n for n in names if n == 'LOCK'])
        aof = self.dir / 'redis/appendonlydir'
        aof.mkdir(parents=True)
        shutil.copy(self.dir / 'dump.rdb', aof / 'a.1.base.rdb')
        (aof / 'a.manifest').write_text('file a.1.base.rdb seq 1 type b\n')
        subprocess.run(['tar', '-czf', 'backup.tgz', 'backup'], cwd=self.dir, check=True)
        whole = 'restore verify export'
        return (('backup', f'{whole} log backup', 'is a backup'),
                (first('backup/history-*'), f'{whole} log backup', 'is a backup'),
                (first('backup/history-*/chain-*'), f'{whole} snapshot backup',
                 'is a chain|has no segment files'),
                (first('backup/history-*/log'), 'log', 'is only a log'),
                (first('backup/history-*/log/*/*.lz4'), '', 'one file of the log'),
                ('far:kv', f'{whole} log backup', 'names a remote'),
                ('stopped', f'{whole} log snapshot hardstate', 'is the data directory'),
                ('stopped/log', 'log', 'is only a log'),
                (first('stopped/log/*.seg'), 'log', 'is only a log'),
                (first('stopped/snapshots/base-*'), 'snapshot', 'is one snapshot'),
                ('stopped/hardstate.0', 'hardstate', 'term and vote'),
                *((name, 'import', 'is an export or data of Redis')
                  for name in ('dump.rdb', 'keys.jsonl', 'keys.resp', 'redis/appendonlydir')),
                ('redis', '', 'give its appendonlydir'),
                ('mistyped', '', 'does not exist|No such file|mistyped: not found'))

    def test_each_verb_reads_a_source_or_names_the_verb_that_does(self):
        lines = {'restore': 'restore --online --match c', 'verify': 'verify', 'import': 'import',
                 'export': 'export out.rdb --from-backup',
                 **{part: f'inspect {part}' for part in ('log', 'snapshot', 'hardstate')},
                 'backup': 'inspect backup'}
        for source, readers, cause in self.sources():
            for verb, line in lines.items():
                with self.subTest(source=source, verb=verb):
                    done = self.ctl.run(line, source, code=None)
                    if verb in readers.split():
                        self.assertEqual(done.returncode, 0, done.stderr)
                        continue
                    self.assertIn(done.returncode, (1, 2, 3))
                    self.assertRegex(done.stderr, cause)
                    for advised in re.findall(r"(?:use|or) 'concordctl (?:inspect )?(\w+)'",
                                              done.stderr):
                        self.assertIn(advised, readers.split())
        self.assertIn('unpack', self.ctl(lines['restore'], 'backup.tgz', code=3))
        self.ctl(lines['restore'], 'stopped/snapshots')  # as advised for one snapshot

    def test_folder_hides_no_remote(self):
        os.symlink('backup', self.dir / 'far:hidden')
        self.assertIn('write ./far:hidden', self.ctl.run('verify far:hidden', code=3).stderr)
        self.assertNotIn('remote', self.ctl.run('verify ./far:hidden').stderr)


if __name__ == '__main__':
    unittest.main()
