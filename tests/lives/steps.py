"""The steps of a life. Each follows a procedure of the manual, with choices made at random.

A step takes a healthy cluster and a random generator, and leaves a cluster that must become
healthy. No choice depends on timing, so that a seed repeats the same procedures."""
import signal

from checks import TOKEN
from cluster import peer_list
from machines import LONG_WAIT_MS, flip
from testbed import expect

VOTERS_MAX = 5
STRAYS_RUNNING_MAX = 2

STEPS = {}  # name: (function, whether it is possible in a cluster, weight)


def step(possible=lambda c: True, weight=1.0):
    def register(function):
        STEPS[function.__name__] = (function, possible, weight)
        return function
    return register


def survives_one(c):
    return len(c.members) >= 3


def majority(c):
    return len(c.members) // 2 + 1


def either(rng):
    return rng.random() < 0.5


def any_signal(rng):
    return rng.choice([signal.SIGKILL, signal.SIGTERM])


def shuffled(rng, items):
    return rng.sample(items, len(items))


def others(c, *machines):
    return [m for m in c.members if m not in machines]


def pick(c, rng):
    """Choose a member, often the oldest one, and sometimes make it the leader."""
    machine = c.members[0] if rng.random() < 0.4 else rng.choice(c.members)
    if rng.random() < 0.4:
        c.lead(machine)
    return machine


def start_in_any_order(c, rng, machines):
    for machine in shuffled(rng, machines):
        c.start(machine)
        c.idle(rng.choice([0, 0, 0.1, 0.8]))


def free_number(c, rng):
    """Choose a number that no member has; a former member may have had it."""
    if c.programs.is_old or either(rng):
        return max(m.number for m in c.machines) + 1
    return min(set(range(1, VOTERS_MAX + 2)) - {m.number for m in c.members})


def new_machine(c, rng, number):
    """Make an empty machine that knows all members, one member, or only the first addresses."""
    is_named = f',{number}=' in f',{c.initial_cluster}'
    choices = [c.joining(), c.joining(rng.choice(c.members))]
    if not is_named:
        choices.append({'initial_cluster': c.initial_cluster})
    return c.new_machine(number, **rng.choice(choices))


def prepare_empty(c, rng, lost, is_reached=True):
    """Choose the options after the loss of disks: the usual ones, or also --join.

    The usual ones found a cluster if all initial members are empty, unless a member with data
    reaches them while they wait. Otherwise safety must not depend on that wait."""
    for machine in [] if c.programs.is_old else lost:
        named = {int(item.partition('=')[0])
                 for item in machine.options.get('initial-cluster', '0').split(',')}
        may_found = machine.number in named and named <= {m.number for m in lost}
        is_default = 'initial-cluster' not in machine.options  # on loopback, that does not wait
        if either(rng) or 'join' in machine.options or is_default or (may_found and not is_reached):
            machine.options['join'] = peer_list(others(c, machine))
            may_found = False
        machine.options['bootstrap-wait-ms'] = LONG_WAIT_MS if may_found else 0


def retire(c, rng, machine):
    """Leave a former member running or stopped, with its data."""
    c.strays.append(machine)
    if either(rng) or sum(m.process is not None for m in c.strays) > STRAYS_RUNNING_MAX:
        c.stop(machine, how=any_signal(rng))


def repeat_sometimes(c, rng, *words):
    c.ctl(*words)
    if rng.random() < 0.3 and not c.programs.is_old:
        c.ctl(*words)


def begin(c, rng):
    start_in_any_order(c, rng, c.plan(rng.choice([1, 3])))


@step()
def fill(c, rng):
    """Write enough for new segments, snapshots and merges, perhaps while a member is down."""
    absent = [pick(c, rng)] if survives_one(c) and either(rng) else []
    c.stop(*absent, how=any_signal(rng))
    c.write(rng.choice(others(c, *absent)), rng.randrange(8, 25), bulk=True)
    c.start(*absent)


@step()
def compact(c, rng):
    c.ctl('compact', at=rng.sample(c.members, rng.randint(1, len(c.members))))


@step(weight=1.5)
def restart(c, rng):
    machines = rng.sample(c.members, rng.choice([len(c.members), rng.randint(1, len(c.members))]))
    c.stop(*machines, how=any_signal(rng))
    c.idle(rng.choice([0, 0.7]))
    if rng.random() < 0.3 and not c.programs.is_old:
        for machine in machines:
            machine.options['join'] = peer_list(c.members)
    start_in_any_order(c, rng, machines)


@step(lambda c: len(c.members) < VOTERS_MAX, weight=1.5)
def grow(c, rng):
    c.prepare_growth()
    if either(rng):
        c.ctl('compact')  # the snapshots then lack the new members
    for _ in range(2 if len(c.members) == 1 else rng.randint(1, VOTERS_MAX - len(c.members))):
        machine = new_machine(c, rng, free_number(c, rng))
        c.start(machine)
        if c.programs.is_old:
            c.until_listed(machine)
        c.until(machine.info, f'{machine} answers')
        repeat_sometimes(c, rng, 'member', 'add', machine.peer)
        if rng.random() < 0.25:
            victim = rng.choice([machine, *c.members])
            c.stop(victim)
            c.start(victim)
        repeat_sometimes(c, rng, 'member', 'promote', machine.number)
        c.members.append(machine)


@step(lambda c: len(c.members) > 1)
def shrink(c, rng):
    for _ in range(rng.randint(1, min(2, len(c.members) - 1))):
        machine = pick(c, rng)
        number = c.id_of(machine)
        if survives_one(c) and either(rng):
            c.stop(machine)
        elif either(rng):
            c.take_out('demote', machine, number)
        c.take_out('remove', machine, number)
        if either(rng) and not c.programs.is_old:
            c.ctl('member', 'remove', number)
        c.members.remove(machine)
        retire(c, rng, machine)


@step(lambda c: len(c.members) == 3, weight=0.6)
def hang(c, rng):
    """One voter hangs. The removal of another one would leave no majority."""
    hung, other, _ = shuffled(rng, c.members)
    number = c.id_of(other)
    c.signal(hung, signal.SIGSTOP)
    c.idle(rng.choice([0.05, 1]))
    done = c.try_ctl('member', 'remove', number, at=others(c, hung), timeout=1)
    expect(done.returncode != 0, f'{other} was removed while {hung} hung')
    c.write(other)
    c.stop(hung)
    c.start(hung)


def lose_and_replace(c, rng, machine, interruptions=0):
    name = rng.choice([machine.number, c.id_of(machine)])
    words = ['member', 'replace', name, *rng.choice([[], [machine.peer]])]
    c.lose_disk(machine)
    prepare_empty(c, rng, [machine])
    c.idle(rng.choice([0, 0.7]))
    if not interruptions and rng.random() < 0.25:
        command = c.ctl.start(*words)  # it waits for the node
        c.start(machine)
        c.ctl.finish(command)
        return
    c.start(machine)
    c.idle(rng.choice([0, 0.3, 1.2]))
    for _ in range(interruptions):
        command = c.ctl.start(*words)
        c.idle(rng.random() * 0.3)
        command.kill()
        victim = rng.choice([None, machine, rng.choice(c.members)])
        if victim is not None:
            c.stop(victim)
            c.start(victim)
        c.ctl.finish(command, code=None)
    repeat_sometimes(c, rng, *words)


@step(survives_one)
def replace(c, rng):
    lose_and_replace(c, rng, pick(c, rng))


@step(survives_one)
def replace_twice(c, rng):
    machine = pick(c, rng)
    lose_and_replace(c, rng, machine)
    lose_and_replace(c, rng, machine)


@step(survives_one)
def replace_interrupted(c, rng):
    lose_and_replace(c, rng, pick(c, rng), interruptions=rng.randint(1, 3))


@step()
def replace_elsewhere(c, rng):
    """The old machine is down, or runs until the new one has caught up."""
    c.prepare_growth()
    old = pick(c, rng)
    name = rng.choice([old.number, c.id_of(old)])
    is_down = survives_one(c) and either(rng)
    keeps_number = is_down and not c.programs.is_old and either(rng)
    new = new_machine(c, rng, old.number if keeps_number else free_number(c, rng))
    if is_down:
        c.stop(old)
    c.start(new)
    c.members.append(new)
    c.ctl('member', 'replace', name, new.peer)
    if either(rng):
        c.ctl('member', 'replace', name, new.peer)
    c.members.remove(old)
    retire(c, rng, old)


@step(lambda c: len(c.members) == 5, weight=3)
def lose_two_of_five(c, rng):
    lost = rng.sample(c.members, 2)
    c.lose_disk(*lost)
    prepare_empty(c, rng, lost)
    start_in_any_order(c, rng, lost)
    for machine in lost:
        c.ctl('member', 'replace', machine.number)


def damage(c, rng, corrupt):
    machine = pick(c, rng)
    c.write(machine, 8)
    c.stop(machine, how=any_signal(rng))
    corrupt(machine)
    c.idle(rng.choice([0, 0.7]))
    if rng.random() < 0.25:  # it starts first, with no node to repair it
        rest = others(c, machine)
        c.stop(*rest)
        c.start(machine)
        c.idle(1)
        start_in_any_order(c, rng, rest)
    else:
        c.start(machine)
        if rng.random() < 0.25:
            c.idle(rng.random() * 0.2)
            c.stop(machine)
            c.start(machine)


def damage_entry(c, machine, fraction):
    """Change one write in the log. The last ones are left out: they may count as a torn tail."""
    places = sorted((match[0][2:], path, match.start())
                    for path in machine.dir.glob('log/*.seg')
                    for match in TOKEN.finditer(path.read_bytes()))
    serials = sorted({place[0] for place in places})[:-6]
    places = [place for place in places if serials and place[0] <= serials[-1]]
    expect(places, f'{machine} has too few writes in its log to damage one')
    _, path, offset = places[int(fraction * len(places))]
    c.note(f'damage {path} at {offset}')
    flip(path, offset)


@step(survives_one, weight=1.5)
def damage_log(c, rng):
    damage(c, rng, lambda machine: damage_entry(c, machine, rng.random()))


@step(survives_one)
def damage_snapshot(c, rng):
    def corrupt(machine):
        paths = sorted(p for p in machine.dir.glob('snapshots/*') if p.is_file())
        path, where = paths[int(rng.random() * len(paths))], rng.random()
        if rng.random() < 0.25:
            c.note(f'delete {path}')
            path.unlink()
        else:
            c.note(f'damage {path}')
            flip(path, int(where * path.stat().st_size))
    c.ctl('compact')
    damage(c, rng, corrupt)


@step(survives_one, weight=0.5)
def damage_vote(c, rng):
    """Both copies of term and vote are lost. The node does not start, and is replaced."""
    machine = pick(c, rng)
    c.stop(machine, how=any_signal(rng))
    for path in machine.dir.glob('hardstate.*'):
        c.note(f'erase {path}')
        path.write_bytes(bytes(path.stat().st_size))
    c.expect_no_start(machine)
    c.lose_disk(machine)
    prepare_empty(c, rng, [machine])
    c.start(machine)
    c.ctl('member', 'replace', machine.number)


def twin_of(c, machine):
    twin = c.new_machine(machine.number)
    twin.options = dict(machine.options)
    twin.options['advertise-peer'] = twin.peer
    return twin


def copy_disk(c, machine):
    twin = twin_of(c, machine)
    if not c.programs.is_old:
        twin.options['bootstrap-wait-ms'] = LONG_WAIT_MS
    c.note(f'copy {machine.label} to {twin.label}')
    machine.copy_disk_to(twin)
    return twin


@step()
def clone(c, rng):
    machine = pick(c, rng)
    twin = copy_disk(c, machine)
    c.idle(rng.choice([0, 0.5]))
    c.start(twin)
    c.expect_out_of_service(twin, 'halted')
    retire(c, rng, twin)


def move_disk(c, machine):
    twin = twin_of(c, machine)
    c.note(f'move {machine.label} to {twin.label}')
    machine.dir.rename(twin.dir)
    c.members[c.members.index(machine)] = twin
    return twin


@step()
def move(c, rng):
    machine = pick(c, rng)
    c.stop(machine, how=any_signal(rng))
    c.start(move_disk(c, machine))


@step(weight=0.5)
def move_all(c, rng):
    ids = [c.id_of(m) for m in c.members]
    c.stop(*c.members, how=any_signal(rng))
    for machine in list(c.members):
        move_disk(c, machine)
    for machine in c.members:
        machine.options['initial-cluster'] = ','.join(
            f'{i}={m.peer}' for i, m in zip(ids, c.members))
    start_in_any_order(c, rng, c.members)


def stopped_strays(c):
    """Of a cluster that has ended, only one node runs: more might be its majority."""
    running = [m for m in c.strays if m.process is not None]
    taken = [m.history for m in running if m.history.has_ended]
    if len(running) >= STRAYS_RUNNING_MAX:
        return []
    return [m for m in c.strays if m.process is None and m.history not in taken]


@step(stopped_strays, weight=1.5)
def stray_returns(c, rng):
    """A former member starts again, perhaps while the members are down."""
    machine = rng.choice(stopped_strays(c))
    down = list(c.members) if either(rng) and not (machine.dir / 'halted').exists() else []
    c.stop(*down)
    c.start(machine)
    c.idle(1)
    start_in_any_order(c, rng, down)


@step(weight=1.5)
def back_up(c, rng):
    backup = c.back_up()
    listed = [state['index'] for state in c.ask('verify', backup.dir, at=[])['states']]
    for earlier in c.backups:
        expect(earlier.dir != backup.dir or earlier.index in listed,
               f'verify does not list the backup at {earlier.index}')


def end_history(c):
    """Note that the majority is gone."""
    c.stop(*(m for m in c.strays if m.history is c.history))
    c.history.has_ended = True


def restore_on(c, rng, source, origin, machine, *words):
    """The new cluster has the old name or another, and the node its usual options or new ones."""
    usual = machine.options
    if c.programs.is_old or rng.random() < 0.25:
        c.name += 'x'
    report = c.restore(source, origin, machine, *words)
    if either(rng) and not c.programs.is_old:
        machine.options = {**usual, 'cluster-name': c.name}
    return report


def rebuild(c, rng, empty):
    """Start the restored node, and add the stopped machines with empty disks."""
    first, = c.members
    if empty:
        c.prepare_growth()
    for machine in empty:
        usual = {} if c.programs.is_old else machine.options
        c.configure(machine, **rng.choice([c.joining(), {'initial_cluster': c.initial_cluster},
                                           {**usual, 'cluster-name': c.name, **c.joining()}]))
    start_in_any_order(c, rng, [first, *empty])
    for machine in empty:
        c.add(machine)


def restore_backup(c, rng, machine):
    backup = rng.choice(c.backups)
    is_newest = backup is [b for b in c.backups if b.dir == backup.dir][-1]
    words = [] if is_newest and either(rng) else ['--at', backup.index]
    index = restore_on(c, rng, backup.dir, backup.origin, machine, *words)['index']
    expect(index == backup.index, f'restore gave the state at {index}, not at {backup.index}')


@step(lambda c: c.backups)
def restore(c, rng):
    """All disks are lost, or all but one, which the operator overlooks."""
    machines = shuffled(rng, c.members)
    c.stop(*machines)
    end_history(c)
    if len(machines) > 1 and either(rng):
        c.strays.append(machines.pop())
    c.lose_disk(*machines)
    restore_backup(c, rng, machines[0])
    rebuild(c, rng, machines[1:rng.choice([1, 3, 3])])


@step(lambda c: c.backups, weight=0.5)
def restore_alongside(c, rng):
    """An earlier state is restored next to the running cluster, which is then given up."""
    old, history = c.members, c.history
    restore_backup(c, rng, c.new_machine(rng.choice(old).number))
    rebuild(c, rng, [])
    c.settle()
    for machine in old:
        c.write(machine)
        c.request(machine, history.audit)
    c.lose_disk(*old)
    c.stop(*(m for m in c.strays if m.history is history))
    history.has_ended = True


def newest_survivor(c, survivors):
    def end_of(machine):
        last = c.ask('verify', machine.dir, at=[])['states'][-1]
        return last['term'], last['index']
    return max(survivors, key=end_of)


@step(lambda c: len(c.members) > 1, weight=1.5)
def lose_majority(c, rng):
    """The machines come back with empty disks. Then the cluster continues from a survivor."""
    machines = shuffled(rng, c.members)
    n_survivors = rng.randint(1, majority(c) - 1)
    survivors, lost = machines[:n_survivors], machines[n_survivors:]
    n_writes = c.history.n_writes
    c.request(survivors[0], c.history.read)  # so it has received these
    c.idle(0.2)
    stay_up = either(rng)
    c.stop(*lost, *([] if stay_up else survivors))
    c.lose_disk(*lost)
    end_history(c)
    prepare_empty(c, rng, lost, is_reached=stay_up)
    start_in_any_order(c, rng, lost)
    c.idle(rng.choice([0.3, 1.5]))
    start_in_any_order(c, rng, [] if stay_up else survivors)
    c.idle(rng.choice([0.3, 1]))
    c.stop(*survivors, how=any_signal(rng))
    if len(lost) < majority(c):  # every write is on a survivor
        n_writes = c.history.n_writes
    if either(rng) or c.programs.is_old:
        c.lose_disk(*lost)
    c.stop(*lost)
    best = newest_survivor(c, survivors)
    restore_on(c, rng, best.dir, c.history.as_origin(n_writes), best)
    c.strays += [m for m in survivors if m is not best]
    rebuild(c, rng, lost[:2])


@step(lambda c: not c.programs.is_old and len(c.members) < VOTERS_MAX, weight=0.7)
def lose_region(c, rng):
    """All voters are lost. The cluster continues from a learner in another region."""
    c.prepare_growth()
    standby = new_machine(c, rng, free_number(c, rng))
    c.start(standby)
    c.until(standby.info, f'{standby} answers')
    c.ctl('member', 'add', standby.peer)
    c.write(rng.choice(c.members), 3)
    n_writes = c.history.n_writes
    c.request(standby, c.history.read)  # so it has received these
    c.idle(0.2)
    lost = shuffled(rng, c.members)
    c.lose_disk(*lost)
    end_history(c)
    c.stop(standby, how=any_signal(rng))
    c.restore(standby.dir, c.history.as_origin(n_writes), standby)
    rebuild(c, rng, [m for m in lost if m.number != standby.number][:2])


def upgrade_rolling(c, rng, programs):
    """One node at a time, and the leader last. Nodes of either version lead in between."""
    leader = pick(c, rng)
    c.lead(leader)
    c.programs = programs
    for machine in [*shuffled(rng, others(c, leader)), leader]:
        c.stop(machine, how=signal.SIGTERM)
        if survives_one(c) and rng.random() < 0.3:
            c.write(others(c, machine)[0], 10, bulk=True)
        c.start(machine)
        c.settle()
        if either(rng):
            c.lead(rng.choice(c.members))


def upgrade_at_once(c, rng, programs):
    c.stop(*c.members, how=any_signal(rng))
    c.programs = programs
    start_in_any_order(c, rng, c.members)


def upgrade_with_a_loss(c, rng, programs):
    """One node is down during the upgrade, and comes back with its disk or without."""
    if not survives_one(c):
        return upgrade_rolling(c, rng, programs)
    absent = pick(c, rng)
    number = c.id_of(absent)
    c.stop(absent)
    c.programs = programs
    for machine in others(c, absent):
        c.stop(machine, how=signal.SIGTERM)
        c.start(machine)
        c.write(machine)
    if either(rng):
        return c.start(absent)
    c.lose_disk(absent)
    prepare_empty(c, rng, [absent])
    c.start(absent)
    c.ctl('member', 'replace', rng.choice([number, absent.number]))


def upgrade_by_restore(c, rng, programs):
    """The new programs make a cluster from the directory of an old node."""
    machines = shuffled(rng, c.members)
    c.stop(*machines, how=any_signal(rng))
    end_history(c)
    c.programs = programs
    best = newest_survivor(c, machines)
    machines.remove(best)
    c.restore(best.dir, c.history.as_origin(c.history.n_writes), best)
    c.strays += machines[2:]
    c.lose_disk(*machines[:2])
    rebuild(c, rng, machines[:2])


def upgrades_from(programs):
    """Return the ways to upgrade, the usual one first. Before 1.3, all need an outage."""
    if not programs.can_mix:
        return [upgrade_at_once] * 3 + [upgrade_by_restore]
    return [upgrade_rolling] * 3 + [upgrade_at_once, upgrade_with_a_loss, upgrade_by_restore]


def replace_second(c, rng):
    """Release 0.2 gives the new node an id such as 102, and later releases must accept it."""
    lose_and_replace(c, rng, c.members[1])
