"""A succession of clusters, whose clocks can be wrong. The test knows which one is real.

It has its own directories and copy, because model.py judges moments by true times."""
import contextlib
import re
import shutil
import signal

from fake_time import DAY_S, HOUR_S
from life import STEP_S, Life, step
from testbed import WAIT_S, Ctl, expect, until

EVENTS = ('real cluster returns', 'accident is filled', 'restored successor', 'salvages',
          'new start', 'replaced cluster returns', 'accident is abandoned')
SKEWS_S = 0, 0, 0, 900, -900, DAY_S, -DAY_S


class Succession:
    def __init__(self, life):
        self.life, self.rng = life, life.rng
        self.real, self.keys = life.node, life.moments[-1].keys
        self.dir_of = {self.real: life.dir}
        self.real_keys = [self.keys]  # all that a real cluster has ever had
        self.replaced = []  # the earlier real clusters, each with its keys
        self.limits = []  # values of --at that name moments of accidents
        self.back_up(self.real)

    def new_node(self):
        """The new cluster has the directory of the real one, unless the machine is lost."""
        node = self.life.new_node(self.rng.choice(SKEWS_S))
        moves = self.rng.random() < 0.25
        self.dir_of[node] = self.life.new_dir() if moves else self.dir_of[self.real]
        self.life.note(f'# the clock of {node.dir.name} is wrong by {self.life.skew_of[node]} s')
        return node

    def words(self, node):
        """Only rclone shows one directory the histories of another, but it is slow."""
        reads_copy = len({*self.dir_of.values()}) > 1
        return '--any-cluster', self.dir_of[node], *['--copy-to', self.life.copy] * reads_copy

    def back_up(self, node, *words):
        self.life.ctl('backup', *self.words(node), *words, at=[node])
        self.life.upload(self.dir_of[node])
        self.life.clock.advance(self.rng.choice([STEP_S, STEP_S, HOUR_S]))

    @contextlib.contextmanager
    def following(self, node):
        output = self.life.folder / 'follow.log'
        before = node.info()['last_log_backup_time']
        with open(output, 'w') as log, Ctl(
                self.life.programs[0], env=self.life.all_variables(), at=[node]).start(
                'backup --follow --every 50ms', *self.words(node), stdout=log, stderr=log) as tool:
            try:
                until(lambda: node.info()['last_log_backup_time'] != before, 'the backup runs')
                yield
                tool.send_signal(signal.SIGTERM)
                expect(tool.wait(WAIT_S) == 130, 'the continuous backup did not stop normally')
            finally:
                tool.kill()
                self.life.note(f'$ backup --follow\n{output.read_text()}')
        self.life.upload(self.dir_of[node])

    def write(self, node, keys):
        keys = keys | {'real': str(len(self.real_keys))}
        node.call('SET', 'real', keys['real'])
        self.real_keys.append(keys)
        return keys

    def may_write(self):
        if self.rng.random() < 0.5:
            self.keys = self.write(self.real, self.keys)

    def replace(self, node, keys):
        self.real.kill()
        self.replaced.append((self.real, self.keys))
        self.real, self.keys = node, keys

    def write_by_accident(self, node):
        names = self.life.write_by_accident(node)
        node.call('CONCORDKV', 'COMPACT')
        now = self.life.clock.now() + STEP_S / 2
        self.limits += (node.info()['raft_applied_index'], f'@{now:.0f}',
                        f'@{now + self.life.skew_of[node]:.0f}')
        self.life.clock.advance(STEP_S)
        return names

    def check_limits(self, source):
        for limit in dict.fromkeys(self.limits[-3:] + self.rng.sample(
                self.limits, min(2, len(self.limits)))):
            keys, _ = self.life.restore(source, '--at', limit)
            expect(keys is None or keys in self.real_keys, f'--at {limit} restores {keys}')

    def advised_history(self):
        """A restore must refuse, and advise a history that has the real data."""
        keys, said = self.life.restore(self.life.copy)
        expect(keys is None, f'the restore guesses, and gives {keys}')
        names = [name for name in re.findall(r'give --history (history-[\w.-]+)', said)
                 if self.life.restore(self.life.copy, '--history', name)[0] == self.keys]
        expect(names, 'the refusal advises no history of the real cluster')
        return names[0]

    def accident(self, may_be_salvage=True):
        """Stop the real cluster, and back up one that lacks its data."""
        self.real.kill()
        node = self.new_node()
        if may_be_salvage and self.rng.random() < 0.3:
            shutil.copytree(self.real.dir, node.dir, dirs_exist_ok=True)
            self.keys = self.write(self.life.start(self.real), self.keys)
            self.back_up(self.real)
            self.real.kill()
            self.salvage(node)
        else:
            self.life.start(node)
        names = self.write_by_accident(node)
        self.back_up(node)
        self.check_limits(self.life.copy)
        return node, names, self.advised_history()

    def salvage(self, node):
        for _ in range(self.rng.randint(1, 3)):
            node.kill()
            self.life.salvage(node)

    def confirm_if_refused(self):
        if self.life.restore(self.life.copy)[0] is None:
            self.back_up(self.real, '--confirm')

    def real_cluster_returns(self):
        node, _, _ = self.accident()
        node.kill()
        self.life.start(self.real)
        self.may_write()
        self.back_up(self.real)
        if self.dir_of[node] != self.dir_of[self.real]:  # no new history shows the return
            self.confirm_if_refused()

    def accident_is_filled(self):
        if self.rng.random() < 0.7:
            node, names, history = self.accident(may_be_salvage=False)
            words, follows = ['--history', history], self.rng.random() < 0.5
        else:  # only the snapshots of its node have the accident
            node, words, follows = self.life.start(self.new_node()), [], False
            names = self.write_by_accident(node)
        with self.following(node) if follows else contextlib.nullcontext():
            node.call(*self.rng.choice([['FLUSHALL'], ['DEL', *names]]))
            self.life.ctl('restore --online', self.life.copy, *words, at=[node])
            self.replace(node, self.keys)
            self.may_write()
        if not follows:
            confirms = self.dir_of[node].exists() and self.rng.random() < 0.3
            self.back_up(node, *['--confirm'] * confirms)

    def restored_successor(self, *words):
        node = self.new_node()
        if self.rng.random() < 0.5:
            self.life.ctl('restore --online', self.life.copy, *words, at=[self.life.start(node)])
        else:
            self.life.ctl('restore --cluster-name concordkv', self.life.copy, *words,
                          '--data-dir', node.dir, *node.options[-2:])
            self.life.start(node)
        self.replace(node, self.keys)
        self.may_write()
        self.back_up(node)

    def accident_is_abandoned(self):
        node, _, history = self.accident()
        node.kill()
        self.restored_successor('--history', history)

    def salvages(self):
        self.salvage(self.real)
        self.may_write()
        self.back_up(self.real)

    def new_start(self):
        node = self.life.start(self.new_node())
        keys = self.write(node, {})
        if self.dir_of[node] != self.dir_of[self.real] or self.rng.random() < 0.5:
            self.back_up(node)
            self.advised_history()
        self.replace(node, keys)
        self.back_up(node, '--confirm')

    def replaced_cluster_returns(self):
        """Either of the two clusters can be the one that the operator wants."""
        if not self.replaced:
            self.restored_successor()
        node, keys = self.replaced.pop(self.rng.randrange(len(self.replaced)))
        keys = self.write(self.life.start(node), keys)
        self.back_up(node)
        if self.dir_of[node] == self.dir_of[self.real]:
            self.advised_history()
        else:  # its clock can hide that the write is later
            expect(self.life.restore(self.life.copy)[0] in (None, self.keys),
                   'the restore takes a replaced cluster')
        if self.rng.random() < 0.5:
            self.replace(node, keys)
        else:
            node.kill()
        self.back_up(self.real, '--confirm')

    def check(self):
        for source in self.life.copy, self.dir_of[self.real]:
            keys, _ = self.life.restore(source)
            expect(keys == self.keys, f'{source} restores {keys} instead of {self.keys}')
        self.check_limits(source := self.rng.choice([self.life.copy, self.dir_of[self.real]]))
        self.life.ctl('verify --since now', source)


@step(2)
def succession(outer):
    events = [outer.in_turn(*EVENTS), outer.in_turn(*EVENTS), outer.rng.choice(EVENTS)]
    outer.rng.shuffle(events)
    folder = outer.new_dir()
    folder.mkdir()
    outer.note(f'# continued in {folder}/commands.log')
    with Life(outer.programs, folder, outer.clock, outer.rng, outer.reached) as life:
        clusters = Succession(life)
        for event in events:
            life.note(f'\n#### {event}')
            getattr(clusters, event.replace(' ', '_'))()
            clusters.check()
            life.reached[event] += 1
