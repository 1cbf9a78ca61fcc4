#!/usr/bin/python3
"""`concordctl lock` runs a command only while it holds the lock.
Arguments: concordctl concordkv."""
import os
import pty
import signal
import unittest

from testbed import Cluster, take_programs, until

CTL, PROGRAM = take_programs()
USAGE, REFUSED = 2, 3
# A command with a child that ignores SIGTERM. It prints the pid of that child.
STUBBORN = 'sh -c \'trap "" TERM; echo $$; exec sleep 600\' & wait'


class Lock(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 3)).start()
        cls.ctl = cls.cluster.ctl

    def setUp(self):
        self.name = self.id()

    def hold(self, script, ttl='10m'):
        """Return the process of concordctl, and the first line of its script."""
        process = self.ctl.start('lock', self.name, '--ttl', ttl, '--', 'sh', '-c', script)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process, process.stdout.readline().strip()

    def wait_gone(self, pid):
        until(lambda: not os.path.exists(f'/proc/{int(pid)}'), 'the command is stopped')

    def test_exit_code_is_passed_on_and_the_lock_is_released(self):
        for words, code in (['sh', '-c', 'exit 7'], 7), (['/none'], 127), (['true'], 0):
            self.ctl('lock --no-wait', self.name, '--', *words, code=code)
        self.ctl('lock', self.name, code=USAGE)
        self.assertEqual(self.ctl('exists', self.name), '0\n')

    def test_second_holder_waits_and_gets_a_higher_fence(self):
        first, fence = self.hold('echo $CONCORDCTL_FENCE; read line')
        self.assertIn(f'pid {first.pid}', self.ctl('lock --no-wait', self.name, '--',
                                                   'true', code=REFUSED))
        second = self.ctl.start('lock', self.name, '--', 'printenv', 'CONCORDCTL_FENCE')
        self.assertIn('waiting', second.stderr.readline())
        self.ctl.finish(first, data='\n')
        self.assertGreater(int(self.ctl.finish(second).stdout), int(fence))

    def test_signals_are_forwarded(self):
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
            signal.signal(number, signal.SIG_DFL)
            process, _ = self.hold('echo; exec sleep 600')
            process.send_signal(number)
            self.ctl.finish(process, 128 + number)

    def test_lock_is_renewed_after_a_failover(self):
        process, _ = self.hold('echo; read line', '16s')
        self.cluster.leader().kill()
        before = self.ctl('revision', self.name)
        self.cluster.start()
        with self.ctl.start('watch --limit 1 --after', before.strip(), self.name) as changes:
            self.assertIn('\tset\t', changes.stdout.readline())
        self.ctl.finish(process, data='\n')

    def test_lost_lock_stops_the_command_and_its_children(self):
        process, pid = self.hold(STUBBORN, '4s')
        self.ctl('put', self.name, 'other')
        self.assertIn('was stopped', self.ctl.finish(process, REFUSED).stderr)
        self.wait_gone(pid)
        self.assertEqual(self.ctl('get', self.name), 'other\n')

    def test_lock_that_is_lost_unnoticed_is_reported(self):
        process, _ = self.hold('echo; read line')
        self.ctl('del', self.name)
        self.assertIn('was lost', self.ctl.finish(process, REFUSED, '\n').stderr)

    def test_command_is_stopped_if_concordctl_hangs_or_is_killed(self):
        for number in signal.SIGSTOP, signal.SIGKILL:
            self.name += 'x'
            process, pid = self.hold(STUBBORN, '3s')
            process.send_signal(number)
            self.wait_gone(pid)
            process.send_signal(signal.SIGCONT)
            self.ctl.finish(process, REFUSED if number == signal.SIGSTOP else -number)

    def test_command_can_read_the_terminal(self):
        pid, terminal = pty.fork()
        if pid == 0:
            os.execv(CTL, [CTL, '-e', self.cluster.nodes[0].address, 'lock', self.name, '--',
                           'sh', '-c', 'read code; exit $code'])
        self.addCleanup(os.close, terminal)
        os.write(terminal, b'9\n')
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), 9)


unittest.main()
