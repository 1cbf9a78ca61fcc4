"""A cluster as its operator sees it: machines, the commands for them, and what must hold."""
import collections
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from checks import Client, History
from machines import WAIT_S, Machine, timestamp
from testbed import Connection, Ctl, Failure, Refusal, expect, member_list, until

Backup = collections.namedtuple('Backup', 'dir index origin programs')


def peer_list(machines):
    return ','.join(m.peer for m in machines)


class Operator(Ctl):
    """The concordctl of a cluster's present version. It keeps a journal, and a failure of the
    cluster ends the wait for it."""

    def __init__(self, cluster):
        super().__init__(None, stdin=subprocess.DEVNULL)
        self.cluster, self.running = cluster, []

    def start(self, *words, at=None, timeout=WAIT_S):
        """Start concordctl for the machines `at`: by default the members, and none for files."""
        at = self.cluster.members if at is None else at
        self.program = self.cluster.programs.ctl
        self.running.append(super().start(*words, *(['--timeout', timeout] if at else []), at=at))
        self.cluster.note('concordctl ' + ' '.join(self.running[-1].args[1:]))
        return self.running[-1]

    def finish(self, process, code=0, data=None):
        for _ in range(2 * WAIT_S * 4):
            self.cluster.check()
            with contextlib.suppress(subprocess.TimeoutExpired):
                out, err = process.communicate(timeout=0.25)
                break
        else:
            raise Failure(f'{" ".join(process.args)} does not end')
        self.running.remove(process)
        self.cluster.note(f'  exit code {process.returncode}: {(out + err).strip()[:2000]}')
        return self.result(process, out, err, code)


class Cluster(contextlib.AbstractContextManager):
    """Owns a directory and all processes. The directory is kept after an exception."""

    def __init__(self, programs, **options):
        self.programs = programs
        self.root = pathlib.Path(tempfile.mkdtemp(prefix='concordkv-life-'))
        self.name = 'kv-' + os.urandom(4).hex()
        self.options = {k.replace('_', '-'): v for k, v in options.items()}  # of every node
        self.history = History()
        self.histories = [self.history]
        self.machines = []  # all that ever existed
        self.members = []  # the voters
        self.strays = []  # no members, but with the data of one
        self.backups = []
        self.copied = []  # what the off-site copy could restore at each check
        self.follower = None  # of the present history; see follower.py
        self.clients = {}
        self.ctl = Operator(self)
        self.failures = []  # found by the clients
        self.journal = open(self.root / 'operator.log', 'a', buffering=1)

    def __exit__(self, kind, error, trace):
        if isinstance(error, Failure):
            self.note(f'FAILED: {error}')
            for machine in self.running():
                machine.resume()
                (self.root / f'{machine.label}.info').write_text(
                    ''.join(f'{k}:{v}\n' for k, v in machine.info().items()))
        self.stop_follower()
        for command in self.ctl.running:
            command.kill()
            command.communicate()
        for machine in self.machines:
            machine.close()
        for client in self.clients.values():
            client.stop()
        self.journal.close()
        if kind is None and self.failures:
            raise self.failures[0]
        if kind in (None, KeyboardInterrupt):
            shutil.rmtree(self.root)

    def note(self, text):
        self.journal.write(f'{timestamp()} {text}\n')

    # Waiting

    def running(self):
        return [m for m in self.machines if m.process is not None]

    def check(self):
        """Raise what the clients have found, or that a node has exited."""
        if self.failures:
            raise self.failures[0]
        for m in self.running():
            if m.process.poll() is not None:
                raise Failure(f'{m} exited with {m.process.returncode}: {m.last_line()}')

    def until(self, condition, what):
        """Wait for a true result, and return it. Error replies and lost connections are false."""
        return until(lambda: self.check() or condition(), what, WAIT_S)

    def idle(self, seconds):
        """Let the clients work."""
        end = time.monotonic() + seconds
        self.until(lambda: time.monotonic() >= end, 'the pause ends')

    def until_role(self, machine, role):
        self.until(lambda: machine.role() == role, f'{machine} is {role}')

    def leader(self):
        return self.until(lambda: next((m for m in self.members if m.process is not None
                                        and m.role() == 'leader'), None), 'a member leads')

    def id_of(self, machine):
        """Return the id in the cluster, which differs from --id after a replacement by 0.2."""
        return int(self.until(machine.info, f'{machine} answers')['node_id'])

    # Machines

    def new_machine(self, number, **options):
        machine = Machine(self.root, f'm{len(self.machines) + 1}', number)
        self.machines.append(machine)
        self.configure(machine, **options)
        return machine

    def configure(self, machine, **options):
        """Replace the options of a stopped machine by those for the current cluster."""
        machine.history = self.history
        machine.options = {'cluster-name': self.name, **self.options,
                           **{k.replace('_', '-'): v for k, v in options.items()}}

    def joining(self, *through):
        """Return the options that the manual gives a new node."""
        if self.programs.is_old:
            return {'initial_cluster': self.initial_cluster}
        return {'join': peer_list(through or self.members)}

    def start(self, *machines, client=True):
        for machine in machines:
            machine.program, machine.is_old = self.programs.server, self.programs.is_old
            self.note(f'start {machine.label}: {" ".join(machine.command())}')
            machine.start()
            if client:
                self.clients[machine] = Client(machine, self.failures)

    def stop(self, *machines, how=signal.SIGKILL):
        self.check()
        for machine in machines:
            self.note(f'{how.name} {machine.label}')
            machine.stop(how)
        self.stop_clients(*machines)

    def stop_clients(self, *machines):
        clients = [self.clients.pop(m) for m in machines if m in self.clients]
        for client in clients:
            client.stopping.set()
        for client in clients:
            client.stop()

    def signal(self, machine, how):
        self.note(f'{how.name} {machine.label}')
        machine.process.send_signal(how)

    def lose_disk(self, *machines):
        self.stop(*machines)
        for machine in machines:
            self.note(f'wipe {machine.label}')
            machine.wipe()

    # concordctl

    def try_ctl(self, *words, **how):
        return self.ctl.run(*words, code=None, **how)

    def ask(self, *words, **how):
        return json.loads(self.ctl(*words, '-o', 'json', **how))

    # Procedures

    def plan(self, n):
        """Make the first members, without starting them."""
        self.members = [self.new_machine(i + 1) for i in range(n)]
        self.initial_cluster = member_list(self.members)
        for machine in self.members:
            self.configure(machine, initial_cluster=self.initial_cluster)
        return list(self.members)

    def found(self, n):
        machines = self.plan(n)
        for machine in [] if self.programs.is_old else machines:
            machine.options['bootstrap-wait-ms'] = 0
        self.start(*machines)
        self.settle()
        return machines

    def until_listed(self, machine):
        self.until(lambda: any(row['address'] == machine.peer and row['role'] == 'waiting'
                               for row in self.ask('member', 'list')),
                   f'{machine} is listed as waiting')

    def prepare_growth(self):
        """Give the only member --join, if it needs that to gain another."""
        for machine in [m for m in self.members if m.founds_alone()]:
            machine.options['join'] = machine.peer
            if machine.process is not None and not self.programs.is_old:
                has_client = machine in self.clients
                self.stop(machine, how=signal.SIGTERM)
                self.start(machine, client=has_client)
                self.write(machine)

    def add(self, machine):
        """Make a running, empty node a voter."""
        self.prepare_growth()
        if self.programs.is_old:
            self.until_listed(machine)
        self.until(machine.info, f'{machine} answers')
        self.ctl('member', 'add', machine.peer)
        self.ctl('member', 'promote', machine.number)
        self.members.append(machine)

    def grow(self, *numbers):
        machines = [self.new_machine(number, **self.joining()) for number in numbers]
        self.start(*machines)
        for machine in machines:
            self.add(machine)
        return machines

    def take_out(self, verb, machine, number):
        """Demote or remove a member. If it leads, do what the refusal says."""
        done = self.try_ctl('member', verb, number)
        if 'leader transfer' in done.stderr:
            self.lead(next(m for m in self.members if m is not machine))
            done = self.try_ctl('member', verb, number)
        expect(done.returncode == 0, f'member {verb} {number} failed: {done.stderr.strip()}')

    def lead(self, machine):
        def leads():
            return machine.role() == 'leader' or self.try_ctl(
                'leader', 'transfer', self.id_of(machine)).returncode == 0
        self.until(leads, f'{machine} leads')

    def request(self, machine, action, **how):
        """Repeat a method of History until the machine serves it."""
        def served():
            with Connection(machine.port) as connection:
                action(connection, machine, **how)
            return True
        self.until(served, f'{machine} serves a client')

    def write(self, machine, n=1, bulk=False):
        for _ in range(n):
            self.request(machine, machine.history.write, bulk=bulk)

    def back_up(self):
        directory = self.root / f'backup{self.histories.index(self.history) + 1}'
        n_writes = self.history.n_writes
        index = self.ask('backup', directory, '--quiet')['index']
        self.backups.append(Backup(directory, index, self.history.as_origin(n_writes),
                                   self.programs))
        return self.backups[-1]

    def stop_follower(self):
        if self.follower is not None:
            self.follower.stop()
            self.follower = None

    def restore(self, source, origin, machine, *words):
        """Make a stopped machine the only member of a new cluster. `source` may be its disk."""
        self.stop_follower()
        if source == machine.dir:
            source = source.rename(self.root / f'{machine.label}.before{len(self.histories)}')
        self.history = History(origin)
        self.histories.append(self.history)
        self.members, self.initial_cluster = [machine], member_list([machine])
        self.configure(machine, initial_cluster=self.initial_cluster)
        return self.ask('restore', source, '--data-dir', machine.dir, '--cluster-name', self.name,
                        '--initial-cluster', self.initial_cluster, *words, at=[])

    # Checks

    def settle(self):
        """Check that exactly the members are voters, that each serves, and has all writes."""
        n = len(self.members)
        self.ctl('wait-healthy', '--nodes', n)
        for machine in self.members:
            machine.options.pop('bootstrap-wait-ms', None)  # it was chosen for one procedure
            self.write(machine)
        for machine in self.members:
            self.request(machine, self.history.audit)
        self.ctl('wait-healthy', '--nodes', n, '--same-hash')
        voters = sorted((self.id_of(m), 'voter', m.peer) for m in self.members)

        def are_listed():
            return voters == sorted((row['node_id'], row['role'], row['address'])
                                    for row in self.ask('member', 'list')
                                    if row['role'] != 'waiting')
        self.until(are_listed, f'the members are {voters}')
        for machine in self.running():
            if machine not in self.members:
                self.serves(machine)
        self.check()

    def serves(self, machine):
        """Try one write, which is checked like any other."""
        try:
            with Connection(machine.port) as connection:
                machine.history.write(connection, machine)
        except (Refusal, OSError):
            return False
        return True

    def expect_no_start(self, machine):
        self.start(machine, client=False)
        try:
            code = machine.process.wait(WAIT_S)
        except subprocess.TimeoutExpired:
            raise Failure(f'{machine} has started') from None
        machine.process = None
        expect(code > 0, f'{machine} exited with {code}: {machine.last_line()}')

    def expect_out_of_service(self, machine, role):
        """Check that a node becomes `waiting`, `removed` or `halted`, and shows it everywhere."""
        self.until_role(machine, role)
        expect(not self.serves(machine), f'{machine} is {role}, but acknowledges a write')
        expect(not machine.is_ready(), f'{machine} is {role}, but ready')
        expect(machine.info().get('raft_refusal'), f'{machine} is {role}, but gives no reason')
        expect((machine.dir / 'halted').exists() == (role == 'halted'),
               f'{machine} is {role}, but the file halted says otherwise')
