#!/usr/bin/python3
"""The forms of redis-cli and etcdctl work or name a form that does; --match and --dry-run.
Arguments: concordctl concordkv."""
import json
import re
import signal
import subprocess
import unittest

from testbed import Cluster, Ctl, take_programs

CTL, PROGRAM = take_programs()
KEYS = ['other', 'user:*x', 'user:1', 'user:12', 'user:2']


class Habits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 2)).start()
        cls.dir, cls.node = cls.cluster.dir, cls.cluster.leader()
        cls.ctl = Ctl(CTL, cwd=cls.dir, env={'CONCORDKV_ENDPOINTS': cls.node.address})

    def setUp(self):
        self.ctl('flushall')
        self.ctl('mset', *(word for key in KEYS for word in (key, 'v')))

    def keys(self, line=''):
        return self.ctl(f'scan {line}').split()

    def advice(self, line, code):
        done = self.ctl.run(line, code=code)
        return re.search(r"'concordctl (.*)'", done.stderr)[1]

    def test_options_of_redis_cli_select_node_database_and_login(self):
        self.ctl('acl setuser app on >sesame +@all ~* &*')
        for node in self.cluster.nodes:
            host = node.address.split(':')[0]
            for place in (f'-h {host} -p {node.port}', f'-p {node.port} -c',
                          f'-u redis://{node.address}'):
                self.assertIn(f'tcp_port:{node.port}', self.ctl(f'{place} info server'))
                self.assertEqual(self.ctl(f'{place} -n 3 set k', place), 'OK\n')
                self.assertEqual(self.ctl('get k --db 3'), place + '\n')
        for login in '-a sesame --no-auth-warning', '--pass sesame', '--password=sesame':
            self.assertEqual(self.ctl(f'--user app {login} acl whoami'), 'app\n')
        self.assertIn('[::1]:6379', self.ctl('-h ::1 --timeout 50ms get k', code=5))
        self.assertEqual(json.loads(self.ctl('get other -w json')), {'value': 'v'})
        self.assertEqual(self.keys('--pattern o*'), ['other'])
        self.assertEqual(self.ctl('version'), self.ctl('--version'))

    def test_password_is_in_no_message(self):
        for line in ('-a sesame get k', '-asesame get k', '-a=sesame frob', '-p sesame get k',
                     '-u app:sesame get k', '-uredis://:sesame=@h get k', '-h app:sesame@h get k',
                     '-h app:sesame get k', '-u redis://:sesame@h/x get k', '-h -a sesame get k',
                     '-a sesame --password-file f get k', 'local status -a sesame',
                     '--user app:sesame get k', '--user app:sesame -a sesame get k',
                     'scan redis://:sesame*@h --limit 0', '-p 1 -u redis://:sesame@h get k'):
            done = self.ctl.run('--timeout 100ms', *line.split(), code=None)
            self.assertNotEqual(done.returncode, 0, line)
            self.assertNotIn('sesame', done.stdout + done.stderr)
        self.assertIn('shell itself', self.ctl('shell', data='status -a sesame\n', code=2))

    def test_released_lines_keep_their_meaning(self):
        for line in '-h get', 'get -h', 'get k -h':
            self.assertEqual(self.ctl(line), self.ctl('get --help'))
        for line in '-h', '-h local':
            self.assertEqual(self.ctl(line), self.ctl('--help'))
        self.assertEqual(self.keys('user:*'), ['user:*x'])
        self.ctl('del', code=2)

    def test_misplaced_host_is_no_successful_write(self):
        for line in '-p 1 set k v -h backup', 'set k v -h backup', 'put k v -h host':
            self.assertIn('--endpoints', self.ctl(line, code=2))
        self.assertIn('unknown verb', self.ctl('-h set k v', code=2))

    def test_option_with_a_typographic_dash_deletes_nothing(self):
        for option in ('\u2014dry-run', '\u2013db=1', '\u2013n 3', '\u2013e host', '\u2013-db 1',
                       '-\u2013db 1', '\u2212\u2212dry-run', '\u2014password=sesame',
                       '\u2013dry\u2013run', '\u2014dryrun', '\uff0dn 3'):
            for errors in (self.ctl(f'del other {option}', code=2),
                           self.ctl(f'exec del other {option}', code=2),
                           self.ctl('shell', data=f'DEL other {option}\n', code=2)):
                self.assertIn('needs hyphens', errors)
                self.assertNotIn('sesame', errors)
        self.assertIn('quote it', self.ctl('shell', data='ECHO \u2014db\n', code=2))
        self.assertEqual(self.keys('--match=\u2014db'), [])
        self.assertEqual(self.keys(), KEYS)
        self.assertEqual(self.ctl('exec echo -- \u2014db'), '\u2014db\n')
        self.assertIn('db', self.ctl('shell', data='ECHO "\u2014db"\n'))
        for value in '\u2014', '-- \u2014word', '\u20135', '-- \u2014dry-run':
            self.ctl(f'put other {value}')
            self.assertEqual(self.ctl('get other'), value.split()[-1] + '\n')

    def test_warning_reaches_a_pipe_with_the_result(self):
        for line, warning in (('scan o*', 'taken literally'), ('scan 0', 'not a cursor'),
                              ('get other --raw -o json', 'no effect')):
            self.assertIn(warning, self.ctl(line, stderr=subprocess.STDOUT))

    def test_empty_value_selects_no_default(self):
        for line in ('flushall --endpoints', 'flushall -e', 'flushall --db', 'scan --match',
                     'local status --dir', 'backup unmade --copy-to', 'backup unmade --keep',
                     'restore unmade --online --at', 'verify unmade --history',
                     'export --from-backup', 'import redis://127.0.0.1:1 --source-cacert'):
            self.assertIn(line.split()[-1], self.ctl(line, '', code=2), line)
        self.assertIn('empty', self.ctl('flushall --endpoints=', code=2))
        self.assertIn('empty', self.ctl('shell', data='exec -e "" FLUSHALL\n', code=2))
        for blank in '', ' ', ',', ' , ':
            for option in '-e', '-h', '-p', '-u':
                self.ctl(option, blank, 'flushall', code=2)
            self.assertIn('CONCORDKV_ENDPOINTS',
                          self.ctl('flushall', env={'CONCORDKV_ENDPOINTS': blank}, code=2))
        self.assertEqual(self.keys(), KEYS)

    def test_empty_login_overrides_its_variable(self):
        env = {**self.ctl.how['env'], 'CONCORDKV_CACERT': 'missing', 'CONCORDKV_PASSWORD': ''}
        self.ctl('get other', env=env, code=2)
        self.assertEqual(self.ctl('get other --cacert', '', env=env), 'v\n')

    def test_option_after_a_command_is_rejected(self):
        for option in ('--dry-run', '-n 3', '-a=sesame', '-r 2', '-e', '--csv', '--raw',
                       '--eval f', '--dryrun', '-z', '--dry\u2011run'):
            for line, data in ((f'exec DEL other {option}', None), (f'DEL other {option}', None),
                               ('shell', f'unlink other {option}\n'),
                               ('shell', f'MULTI\nDEL other\nDEL a {option}\nEXEC\n')):
                done = self.ctl.run(line, data=data, code=None)
                self.assertIn(done.returncode, (2, 3), (line, option))
                self.assertNotIn('sesame', done.stderr)
        self.assertEqual(self.keys(), KEYS)

    def test_option_is_data_after_two_dashes_or_in_quotes(self):
        options = ['-n', '-z', '--dryrun', '--']
        others = ['-1', '-2', '-inf', '-', '-@dangerous', '-s -t', '--a comment', '--5']
        for line, words, sent in (('exec -- RPUSH l', options, options),
                                  ('exec RPUSH l --', options, options),
                                  ('RPUSH l --', options, options),
                                  ('RPUSH l', others, others),
                                  ('exec RPUSH l', ['--', *others], ['--', *others])):
            self.assertEqual(self.ctl.run(line, *words).stderr, '')
            self.assertEqual(self.ctl('lpop l 100').splitlines(), sent, line)
        for words, sent in (('-- -n --db', '-n --db'), ('"--" "-n"', '-- -n'), ('-- a', '-- a')):
            self.assertEqual(self.ctl.run('shell', data=f'rpush l {words}\n').stderr, '')
            self.assertEqual(self.ctl('lpop l 100').split(), sent.split())

    def test_misspelled_option_of_a_verb_deletes_nothing(self):
        for line in 'del other --dryrun', 'del other -z', 'del user: --prefix \u2014dryrun':
            self.ctl(line, code=2)
            self.ctl('shell', data=line + '\n', code=2)
        self.ctl('del other -dry-run', code=2)
        self.assertIn('--match=VALUE', self.ctl('del --match --dryrun', code=2))
        self.assertEqual(self.keys(), KEYS)

    def test_quoted_word_of_a_verb_is_data_in_the_shell(self):
        lines = ('put "--prefix" "--"', 'get "--prefix" --raw', 'scan --match "--p*"',
                 'del "--prefix" user', 'MULTI', 'put "--x" "-y"', 'EXEC', 'exec DEL "--x"')
        self.assertIn('----prefix\n', self.ctl('shell', data='\n'.join(lines) + '\n'))
        self.assertEqual(self.keys(), KEYS)

    def test_option_with_two_values_is_rejected(self):
        port = self.node.port
        for line in ('--db 1 flushdb --db 0', '-n 1 --db 0 flushdb', f'-p 1 -p {port} flushall',
                     '-a sesame -a sesame2 flushall', 'del other --dry-run --dry-run=no',
                     f'-e redis://:sesame@127.0.0.1:1 -e 127.0.0.1:{port} flushall'):
            said = self.ctl(line, code=2, as_typed=True)
            self.assertIn('twice with different values', said)
            self.assertNotIn('sesame', said)
        self.assertIn('twice', self.ctl('shell', data='del other --db 1 --db 0\n', code=2))
        line = f'-p {port} -p {port} --timeout 60 scan --timeout 1m'
        self.assertEqual(self.ctl(line, as_typed=True).split(), KEYS)

    def test_script_ends_at_a_failed_select(self):
        self.assertIn('later lines', self.ctl('shell', data='SELECT\nFLUSHDB\n', code=3))
        self.assertEqual(self.keys(), KEYS)

    def test_password_that_looks_like_an_option_is_not_printed(self):
        self.ctl('acl setuser dashed on >--sesame +@all')
        done = self.ctl.run('shell', data='AUTH dashed "--sesame"\nACL WHOAMI\n')
        self.assertIn('dashed', done.stdout)
        self.assertNotIn('sesame', done.stdout + done.stderr)

    def test_each_advice_works(self):
        self.ctl('export in.jsonl')
        self.ctl('backup saved')
        words = {'DIR': 'saved', 'FILE': 'in.jsonl', 'KEY': 'other', 'PATTERN': 'o*', 'TIME': '1h',
                 'PREFIX': 'o', 'VERB': 'status'}
        for line, start in (
                ('-v', 'version'), ('-x set k', 'put'), ('--json get k', '--output'),
                ('--scan', 'scan'), ('--pipe', 'import'), ('--rdb f', 'export'),
                ('--stat', 'stats'), ('--latency', 'stats'), ('get o --prefix', 'scan'),
                ('get o --prefix --keys-only', 'scan'), ('get k --print-value-only', 'get'),
                ('get --match o*', 'scan'), ('scan --prefix o', 'scan'),
                ('watch --prefix o', 'watch'), ('snapshot save f', 'backup'),
                ('snapshot status f', 'verify'), ('endpoint health', 'wait-healthy'),
                ('endpoint status', 'status'), ('endpoint hashkv', 'status --hash'),
                ('compaction 5', 'compact'), ('defrag', 'compact'), ('alarm list', 'doctor'),
                ('lease grant 5', 'put'), ('put k v --lease 5', 'put'),
                ('txn', 'shell'), ('snapshot restore f', 'restore'),
                ('backup list', 'inspect backup'), ('backup status', 'inspect backup'),
                ('backup verify saved', 'verify'), ('scan 0 match o*', 'scan --match'),
                ('move-leader 2', 'leader transfer')):
            with self.subTest(line):
                ours = self.advice(line, 2)
                self.assertTrue(ours.startswith(start), ours)
                ours = ' '.join(words.get(word, word) for word in ours.split())
                if start == 'restore':
                    self.ctl('flushall')
                if start in ('stats', 'watch'):  # these run until Ctrl-C
                    process = self.ctl.start(ours, stderr=subprocess.STDOUT)
                    self.assertRegex(process.stdout.readline(), 'Requests|following')
                    process.send_signal(signal.SIGINT)
                    self.ctl.finish(process, None)
                else:
                    self.ctl(ours, code=3 if start == 'doctor' else 0)

    def test_pattern_in_place_of_a_prefix_is_reported(self):
        self.assertEqual(self.advice('scan 0', 0), 'scan')
        self.assertEqual(self.advice('scan o*', 0), 'scan --match PATTERN')
        self.assertEqual(self.keys('--match o*'), ['other'])
        for line in 'del o*', 'del --prefix o*':
            self.assertEqual(self.advice(line, 1), 'del --match PATTERN')
        self.assertEqual(self.ctl('del --match o* --match *2 --match user:?2'), '3\n')
        self.assertEqual(self.keys(), ['user:*x', 'user:1'])

    def test_dry_run_of_del_lists_what_del_deletes(self):
        for line in ('--match user:1* --match *2', '--prefix user:1 user: user:',
                     'user:1 user:1 user:* missing other'):
            self.setUp()
            listed = self.ctl(f'del {line} --dry-run').split()
            self.assertEqual(json.loads(self.ctl(f'del {line} --dry-run -o json')),
                             {'deleted': len(listed), 'dry_run': True})
            self.assertEqual(self.keys(), KEYS)
            self.assertEqual(self.ctl(f'del {line}'), f'{len(listed)}\n')
            self.assertEqual(sorted(listed + self.keys()), KEYS)

    def test_dry_run_that_cannot_print_gives_no_count(self):
        self.ctl('mset', *(word for i in range(3000) for word in (f'many:{i}', 'v')))
        with open('/dev/full', 'w') as full:
            done = subprocess.run([CTL, '-e', self.node.address, 'del', '--match', 'many:*',
                                   '--dry-run'], stdout=full, stderr=subprocess.PIPE, text=True)
        self.assertEqual(done.returncode, 3)
        self.assertNotIn('would delete', done.stderr)

    def test_file_named_log_is_no_damaged_backup(self):
        (self.dir / 'node').mkdir()
        (self.dir / 'node/log').write_text('text')
        done = self.ctl.run('inspect log node', code=None)
        self.assertNotEqual(done.returncode, 0)
        self.assertNotIn('damaged', done.stdout + done.stderr)

    def test_doubtful_selection_changes_nothing(self):
        for line in ('del --match *', 'del --match other user:1', 'del --prefix --match o*',
                     'flushall --dry-run', f'import redis://{self.node.address} --abort --dry-run'):
            self.ctl(line, code=2)
        self.assertEqual(self.keys(), KEYS)

    def test_import_selects_and_previews(self):
        self.ctl('rpush user:list', *range(3000))
        self.ctl('set user:far v --db 2')
        for name in 'all.rdb', 'all.jsonl', 'all.resp':
            self.ctl('export --all-dbs', name)
        for name in 'all.rdb', 'all.jsonl', 'all.resp', '-':
            self.ctl('flushall')
            line = f'import {name} --match user:[lf]* --match other'
            data = (self.dir / 'all.jsonl').read_text() if name == '-' else None
            self.assertEqual(self.ctl(line, '--dry-run', data=data), 'would import 3 records\n')
            self.assertEqual(self.keys() + self.keys('--db 2'), [])
            self.assertIn('imported 3 ', self.ctl(line, data=data))
            self.assertEqual(self.keys() + self.keys('--db 2'), ['other', 'user:list', 'user:far'])
            self.assertEqual(self.ctl('llen user:list'), '3000\n')
        error = self.ctl('import --dry-run', data='{"key":"a","value":"b"}\n{\n', code=2)
        self.assertIn('nothing was imported', error)

    def test_watch_and_snapshot_select_by_patterns(self):
        after = self.ctl('revision').strip()
        for key in 'user:1', 'us', 'user:12', 'usx2':
            self.ctl('put', key, 1)
        lines = self.ctl('watch --match user:? --match usx* --limit 2 --after', after).splitlines()
        self.assertEqual([line.split()[2] for line in lines], ['user:1', 'usx2'])
        self.assertIn('watch --match', self.ctl('watch u* --after 1 --timeout 1', code=3))
        self.ctl('backup whole')
        chain = min(self.dir.glob('whole/**/base-*')).parent
        found = json.loads(self.ctl('inspect snapshot -o json --match *2', chain))['entries']
        self.assertTrue({'user:12', 'usx2'} <= {entry['key'] for entry in found})
        self.assertEqual({entry['key'][-1] for entry in found}, {'2'})


if __name__ == '__main__':
    unittest.main()
