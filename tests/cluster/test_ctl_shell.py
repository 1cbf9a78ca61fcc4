#!/usr/bin/python3
"""`exec` and the shell change only what was meant. Arguments: concordctl concordkv."""
import json
import os
import signal
import subprocess
import tempfile
import unittest

from terminal import Terminal
from testbed import WAIT_S, Ctl, take_programs

CTL, PROGRAM = take_programs()
USAGE, REFUSED = 2, 3


class Shell(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dir = cls.enterClassContext(tempfile.TemporaryDirectory())
        os.environ['XDG_STATE_HOME'] = cls.dir
        cls.ctl = Ctl(CTL, stderr=subprocess.STDOUT)
        cls.enterClassContext(cls.ctl.local_cluster(PROGRAM, '--segment-bytes', '1m',
                                                    '--users-need-password', 'no', n=1))

    def setUp(self):
        self.ctl('exec FLUSHALL')

    def shell(self, lines, code=0):
        return self.ctl('shell', code=code, data=lines.replace('; ', '\n') + '\n')

    def keys(self, db=0):
        return sorted(self.ctl(f'scan --db {db}').split())

    def interrupted(self, before, after):
        """The output for the lines `after`, when the node has restarted after those `before`."""
        with self.ctl.start('shell', bufsize=1) as shell:
            for line in before.split('; '):
                shell.stdin.write(line + '\n')
                shell.stdout.readline()
            self.ctl('local restart')
            return shell.communicate(after.replace('; ', '\n') + '\n', WAIT_S)[0]

    def test_shell_byte_order_mark_is_skipped_before_a_command(self):
        self.shell('\ufeffSET a 1\r; \ufeffSET b \ufeff')
        self.assertEqual((self.keys(), self.ctl('strlen b')), (['a', 'b'], '3\n'))
        self.assertIn('is UTF-16', self.ctl('shell', code=USAGE, text=False,
                                            data='DEL a\n'.encode('utf-16')))

    def test_shell_line_with_nul_is_rejected(self):
        self.ctl('put a 1')
        self.assertIn('has a NUL', self.ctl('shell', code=USAGE, data='DEL a\0b\nSET c 1\n'))
        self.assertEqual(self.keys(), ['a'])

    def test_exec_option_after_command_is_rejected(self):
        self.ctl('put k 1')
        for option in '--db 3', '--db=3', '-e 127.0.0.1:1', '--help', '-o json':
            self.assertIn('nothing was sent', self.ctl(f'exec DEL k {option}', code=USAGE))
        self.assertEqual(self.keys(), ['k'])

    def test_exec_sends_other_words_with_dashes(self):
        self.ctl('exec -- MSET --db 3')
        self.ctl('exec MSET -@all -1 -inf --')
        self.assertEqual(self.keys(), ['--db', '-@all', '-inf'])

    def test_exec_of_command_without_effect_is_rejected(self):
        for command in 'SELECT 3', 'multi', 'WATCH k':
            self.assertIn('no effect', self.ctl(f'exec {command}', code=USAGE))

    def test_subscription_is_rejected_and_shifts_no_reply(self):
        for command in 'SUBSCRIBE a b', 'PSUBSCRIBE a* b*', 'SSUBSCRIBE a', 'UNSUBSCRIBE a b':
            self.assertIn('redis-cli', self.ctl(f'exec {command}', code=USAGE))
            self.assertRegex(self.shell(f'{command}; echo x', USAGE), 'redis-cli.*\n"x"\n')

    def on_terminal(self, *words):
        with Terminal() as terminal:
            subprocess.run([CTL, *words], stdout=terminal, check=True)
            return terminal.shown()

    def test_typed_dry_run_of_a_redis_command_is_not_sent(self):
        self.ctl('put k 1')
        typed = b'DEL k --dry-run\nunlink k --dry-run\nset q "--dry-run"\nexit\n'
        with Terminal(typed) as terminal:
            done = subprocess.run([CTL, 'shell'], stdin=terminal, stdout=terminal,
                                  stderr=subprocess.PIPE, text=True, timeout=WAIT_S)
        self.assertEqual(done.stderr.count('nothing was sent'), 2)
        self.assertEqual((self.keys(), self.ctl('get q')), (['k', 'q'], '--dry-run\n'))

    def test_exec_info_has_lines_on_a_terminal(self):
        self.assertEqual(self.on_terminal('exec', 'info', 'cluster'),
                         b'# Cluster\r\ncluster_enabled:1\r\n')

    def test_scan_long_has_a_header_on_a_terminal(self):
        self.assertEqual(self.on_terminal('scan', '--long'), b'')
        self.ctl('exec MSET a 1 b 2')
        self.assertRegex(self.on_terminal('scan', '--long'),
                         rb'^KEY\tTYPE\tTTL\tREVISION\r\n([ab]\tstring\t-\t\d+\r\n){2}$')
        self.assertNotIn(b'KEY', self.on_terminal('scan', '--long', '-o', 'json'))

    def test_redis_command_works_as_a_verb(self):
        self.ctl('zadd z -inf a 1 b --db 2')
        self.assertEqual(self.ctl('--db 2 ZRANGEBYSCORE z -inf 0'), 'a\n')
        self.ctl('rpush l -- --db')
        self.assertEqual(json.loads(self.ctl('lrange l 0 -1 -o json')), {'reply': ['--db']})
        self.assertIn('unknown option', self.ctl('unlink l --bd 2', code=USAGE))
        self.assertEqual((self.ctl('config resetstat'), self.keys()), ('OK\n', ['l']))

    def test_help_shows_the_syntax_of_each_command(self):
        self.assertIn('  CHANGES prefix AFTER revision [', self.shell('help changes'))
        self.assertRegex(self.shell('help config set'),
                         r"^CONFIG SET: .*\n  CONFIG SET \w.*\n.*verb")
        self.assertIn('  ACL WHOAMI\n', self.shell('help acl'))
        self.assertIn('  HGETALL key\n', self.ctl('hgetall --help'))
        names = [name for name in self.ctl('command list').split() if '|' not in name]
        text = self.shell('; '.join(f'help {name}' for name in names))
        for name in names:
            self.assertRegex(text, rf'\n  {name.upper()}[ \n]')

    def test_line_that_only_the_verb_takes_is_the_verb(self):
        self.assertEqual(self.shell('incr n:1 5; incr n:1; scan n:; scan'),
                         '5\n(integer) 6\nn:1\nn:1\n')
        self.assertIn('1) "0"', self.shell('scan 0'))
        for line in 'config get slowlog-max-len', 'config set slowlog-max-len 55 --timeout 10':
            self.assertEqual(self.shell(line), self.ctl(line))
        self.assertEqual(self.shell('CONFIG GET slowlog-max-len'),
                         '1) "slowlog-max-len"\n2) "55"\n')

    def test_commands_after_an_idle_restart_succeed(self):
        for line, reply in ('acl whoami', '"default"\n'), ('acl deluser none', '(integer) 0\n'):
            self.assertTrue(self.interrupted('ping', line).startswith(reply))

    def test_subscribe_prints_messages_and_reports_a_gap(self):
        with self.ctl.start('psubscribe n:* x --limit 2') as listener:
            self.addCleanup(listener.kill)
            self.assertIn('listening', listener.stdout.readline())
            self.ctl('publish n:1', 'a\tb')
            self.assertEqual(listener.stdout.readline(), 'n:1\ta\\tb\n')
            self.ctl('local restart')
            self.assertIn('messages are lost', listener.stdout.readline())
            self.assertIn('listening', listener.stdout.readline())
            self.ctl('publish x c')
            self.assertEqual(self.ctl.finish(listener).stdout, 'x\tc\n')

    def test_del_with_prefix_deletes_only_those_keys(self):
        self.ctl('exec MSET a 1 a*b 1 ab 1 c 1', *(x for i in range(2500) for x in (f'k:{i}', 1)))
        self.ctl('del --prefix', '', code=USAGE)
        self.assertEqual(self.ctl('del --prefix k: a*'), '2501\n')
        self.assertEqual(self.ctl('del --prefix k:', code=1), '0\n')
        self.assertEqual(self.keys(), ['a', 'ab', 'c'])

    def test_scan_long_has_type_expiry_and_revision(self):
        self.shell('put a 1 --ttl 1h; rpush b x')
        self.assertRegex(self.ctl('scan --long'), r'^a\tstring\t\d.*\t\d+\nb\tlist\t-\t\d+\n$')
        self.assertEqual(json.loads(self.ctl('scan b --long -o json')), {
            'key': 'b', 'type': 'list', 'ttl_ms': None,
            'revision': int(self.ctl('exec REVISION b'))})

    def test_put_in_transaction_is_queued(self):
        self.shell('multi; put a 1; discard; multi; put b 1; exec')
        self.assertEqual(self.keys(), ['b'])

    def test_line_that_cannot_be_queued_aborts_transaction(self):
        for line in 'put b 1 --ttl 5', 'del a --db 0', 'import x', 'set b "1', 'shutdown':
            output = self.shell(f'multi; set a 1; {line}; set c 1; put d 1; exec', REFUSED)
            self.assertIn('was not executed', output)
            self.assertEqual(self.keys(), [])

    def test_transaction_with_an_error_or_a_changed_key_fails(self):
        for begin in 'multi', 'WATCH a; multi':
            self.assertIn('command 2 of', self.shell(f'{begin}; set a x; incr a; exec', REFUSED))
            self.shell(f'{begin}; get missing; exec; {begin}; exec')
        self.assertIn('watched key', self.shell('WATCH a; set a y; multi; del a; exec', REFUSED))
        self.assertEqual(self.keys(), ['a'])

    def test_unreadable_input_fails(self):
        self.assertEqual(subprocess.run(['sh', '-c', '"$0" shell </', CTL]).returncode, REFUSED)

    def test_endless_verb_ends_with_its_reader(self):
        for verb in 'watch k', 'subscribe c':
            process = self.enterContext(self.ctl.start(verb))
            self.addCleanup(process.kill)
            process.stdout.readline()
            process.stdout.close()
            self.assertEqual(process.wait(WAIT_S), -signal.SIGPIPE)

    def test_value_with_a_dash_gets_advice_that_works(self):
        for value in '-----BEGIN KEY-----\nsecret\n', '-abc', '--valu':
            message = self.ctl('put k', value, code=USAGE)
            self.assertIn("put '--' before it", message)
            self.assertNotIn('secret', message)
            self.ctl('put k --', value)
        self.assertNotIn("'--'", self.ctl('put k v --valu', code=USAGE))

    def test_input_that_ends_in_transaction_fails(self):
        self.assertIn('without EXEC', self.shell('multi; set a 1', USAGE))

    def test_rest_of_lost_transaction_is_not_executed(self):
        self.interrupted('multi; set a 1', 'set b 1; set c 1; exec; set after 1')
        self.interrupted('watch a', 'get a; multi; set d 1; exec')
        self.assertEqual(self.keys(), ['after'])

    def test_verbs_use_the_selected_database(self):
        self.shell('select 1; put a 1; put b 1 --db 0; multi; select 2; exec; put c 1; '
                   'watch c; select 3; unwatch; put d 1; multi; select 4; discard; put e 1; '
                   'reset; put f 1')
        self.ctl('shell --db 4', data='put g 1\n')
        self.assertEqual([self.keys(db) for db in range(5)],
                         [['b', 'f'], ['a'], ['c'], ['d', 'e'], ['g']])

    def test_command_with_option_of_its_verb_is_the_verb(self):
        self.shell('put k 1; put k 1 --db 3; del k --db 3')
        self.assertEqual((self.keys(0), self.keys(3)), (['k'], []))

    def test_verbs_and_new_connections_keep_the_login(self):
        self.ctl('exec -- ACL SETUSER reader on >word ~* +@all -@write')
        for login in 'auth reader word', 'hello 2 setname a auth reader word':
            self.assertIn('NOPERM', self.shell(f'{login}; put a 1', REFUSED))
        self.assertIn('NOPERM', self.interrupted('auth reader word', 'get a; set a 1'))
        self.assertEqual(self.keys(), [])

    def test_what_a_verb_would_ignore_is_rejected(self):
        for line in r'put a "1\x002"', 'put a 1 --user reader', 'import':
            self.shell(line, USAGE)
        self.assertEqual(self.keys(), [])

    def test_stats_has_titles_units_and_the_log_of_status(self):
        def used_log():
            return json.loads(self.ctl('status -o json'))[0]['log_used_bytes']
        self.ctl('put a 1')
        for _ in range(100):  # the log may grow between the calls
            size = used_log()
            tables = [text.splitlines() for text in self.ctl('stats --interval 10ms').split('\n\n')]
            if size == used_log():
                break
        self.assertEqual([table[0][-1] for table in tables], [':'] * 3)
        self.assertRegex(tables[0][2], r'\d (us|ms|s) ')
        number, unit = tables[1][2].split()[-2:]
        self.assertAlmostEqual(float(number), size / 1024 ** 'BKM'.index(unit[0]), delta=0.1)


unittest.main()
