#!/usr/bin/python3
"""Who may found, join and lead a cluster, and changes of its members.

Clients write to every running machine all the time, and their replies are checked: see
tests/lives. Arguments: concordctl, concordkv, parts of the names of tests."""
import os
import pathlib
import signal
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'lives'))

import directed  # noqa: E402
from checks import History  # noqa: E402
from cluster import peer_list  # noqa: E402
from machines import LONG_WAIT_MS  # noqa: E402
from steps import copy_disk, damage_entry, move_disk  # noqa: E402
from testbed import Connection, expect, member_list, until  # noqa: E402

HOLD_MS = 500  # for requests that arrive while a cluster forms
ELECTIONS_S = 1  # enough for a node to elect itself, if it would


def grown(c):
    """Grow from one node to three, as after a restore."""
    first, = c.found(1)
    return [first, *c.grow(2, 3)]


def cluster_id(machine):
    return machine.info()['cluster_id']


def lose_all(c):
    c.lose_disk(*c.members)
    c.history.has_ended = True


def start_over(c, machine, **options):
    """Let an emptied machine found a cluster of one, which has its own history."""
    c.configure(machine, initial_cluster=member_list([machine]), bootstrap_wait_ms=0, **options)
    machine.history = History()
    c.start(machine)
    c.write(machine)


def expect_no_cluster(c, *machines):
    for machine in machines:
        c.until(machine.info, f'{machine} answers')
    c.idle(ELECTIONS_S)
    for machine in machines:
        expect(machine.role() == 'waiting', f'{machine} is {machine.role()}, not waiting')
        c.expect_out_of_service(machine, 'waiting')


def expect_refusal(c, *words, **how):
    done = c.try_ctl('member', *words, **{'timeout': 1, **how})
    expect(done.returncode != 0 and done.stderr, f'member {words[0]} was not refused')


# Founding


def test_founding_waits_for_all_initial_members(c):
    c.options['request-timeout-ms'] = HOLD_MS
    c.options['bootstrap-wait-ms'] = 0
    first, second, third = c.plan(3)
    c.start(first, second)
    expect_no_cluster(c, first, second)
    expect(c.history.n_writes == 0, 'two of three initial members have served')
    c.start(third)
    c.settle()


def test_founding_alone_waits_for_the_given_time(c):
    c.options['request-timeout-ms'] = HOLD_MS
    machine, = c.plan(1)
    machine.options['bootstrap-wait-ms'] = LONG_WAIT_MS
    c.start(machine)
    expect_no_cluster(c, machine)
    c.stop(machine)
    del machine.options['bootstrap-wait-ms']
    c.start(machine)
    c.settle()


def test_founding_twice_with_equal_options_gives_two_ids(c):
    machines = c.found(3)
    ids = {cluster_id(m) for m in machines}
    expect(len(ids) == 1, f'the members of one cluster have the ids {ids}')
    lose_all(c)
    c.history = History()
    for machine in machines:
        machine.history = c.history
    c.start(*machines)
    c.settle()
    expect(cluster_id(machines[0]) not in ids, 'two clusters have one id')


def test_first_node_with_a_lost_disk_waits_and_is_replaced(c):
    first, *rest = grown(c)
    c.lose_disk(first)
    c.stop(*rest)
    first.options['bootstrap-wait-ms'] = 0
    c.start(first)
    expect_no_cluster(c, first)
    c.start(*rest)
    c.until_listed(first)
    c.ctl('member', 'replace', 1)
    c.settle()


def test_two_empty_nodes_of_three_serve_nothing(c):
    c.options['request-timeout-ms'] = HOLD_MS
    *lost, survivor = c.found(3)
    c.stop(survivor)
    c.lose_disk(*lost)
    c.history.has_ended = True
    for machine in c.members:
        machine.options['bootstrap-wait-ms'] = 0
    c.start(*lost)
    expect_no_cluster(c, *lost)
    c.start(survivor)
    expect_no_cluster(c, *lost)
    c.lose_disk(survivor)  # now all are empty, but two have met the cluster
    c.start(survivor)
    expect_no_cluster(c, *lost, survivor)


def test_founding_out_of_reach_halts_at_first_contact(c):
    first, *rest = grown(c)
    c.lose_disk(first)
    c.stop(*rest)
    start_over(c, first)
    c.start(*rest)
    c.expect_out_of_service(first, 'halted')
    first.history.has_ended = True
    c.write(rest[0])
    c.stop(first, *rest)
    c.start(first)
    c.expect_out_of_service(first, 'halted')
    c.lose_disk(first)
    c.configure(first, join=peer_list(rest))
    c.start(first, *rest)
    c.ctl('member', 'replace', 1)
    c.settle()


# Joining


def test_join_wins_over_the_initial_cluster(c):
    first, = c.found(1)
    c.prepare_growth()
    new = c.new_machine(2, join=first.peer, bootstrap_wait_ms=0)
    new.options['initial-cluster'] = member_list([new])
    c.stop(first)
    c.start(new)
    expect_no_cluster(c, new)
    c.start(first)
    c.until_listed(new)
    c.ctl('member', 'add')
    c.ctl('member', 'promote', 2)
    c.members.append(new)
    c.settle()


def test_join_is_ignored_by_a_node_with_data(c):
    first, = c.found(1)
    foreign = c.new_machine(2)
    start_over(c, foreign)
    c.stop(first)
    first.options['join'] = foreign.peer
    c.start(first)
    c.settle()
    c.write(foreign)


def test_join_through_a_follower_succeeds(c):
    leader, follower, _ = c.found(3)
    c.lead(leader)
    new = c.new_machine(4, join=f'{c.new_machine(9).peer},{follower.peer}')
    c.start(new)
    c.until_listed(new)
    c.ctl('member', 'add')
    c.ctl('member', 'promote', 4)
    c.members.append(new)
    c.settle()


def test_new_node_that_knows_no_live_member_is_found(c):
    first, *_ = grown(c)
    c.lose_disk(first)
    c.members.remove(first)
    new = c.new_machine(4, initial_cluster=c.initial_cluster)
    another = c.new_machine(5, join=first.peer)
    c.start(new, another)
    c.ctl('member', 'replace', 1, new.peer)
    c.members.append(new)
    c.add(another)
    c.settle()


def test_join_by_a_snapshot_with_former_addresses_succeeds(c):
    c.options['trailing-entries'] = 1
    first, = c.found(1)
    c.write(first, 10, bulk=True)
    c.ctl('compact')
    c.stop(first)
    moved = move_disk(c, first)
    c.start(moved)
    c.settle()
    # If the kill came before the segments were deleted, the node keeps them for 30 s.
    until(lambda: int(moved.call('CONCORDKV', 'LOG', 'LIST')[0].split()[1][6:]) > 1,
          'the first segment is released', 60)
    new, = c.grow(2)
    c.settle()
    expect('snapshot_installed' in new.log.read_text(), 'the new node has needed no snapshot')


def test_node_that_listens_on_all_addresses_never_advertises_that(c):
    secret = c.options['cluster-secret-file'] = c.root / 'secret'
    secret.touch(0o600)
    secret.write_text(os.urandom(32).hex())
    c.found(1)
    new = c.new_machine(2, **c.joining())
    new.options['listen-peer'] = f'0.0.0.0:{new.peer_port}'
    c.start(new)
    rows = c.until(lambda: c.ask('member', 'list')[1:], 'the new node is listed')
    expect('0.0.0.0' not in rows[0]['address'] + new.info()['advertise_client'],
           'the node advertises 0.0.0.0')
    c.until(lambda: '--advertise-peer' in new.log.read_text(), 'the node names the option')
    c.stop(new)
    new.options['advertise-peer'] = new.peer
    c.start(new)
    c.add(new)
    c.settle()


# Changes of members


def test_replaced_node_keeps_its_number(c):
    _, machine, _ = c.found(3)
    for _ in range(2):
        c.lose_disk(machine)
        c.start(machine)
        c.ctl('member', 'replace', 2)
        c.settle()
        expect(c.id_of(machine) == 2, f'node 2 has become {c.id_of(machine)}')


def test_replace_without_a_new_node_fails(c):
    _, machine, _ = c.found(3)
    c.lose_disk(machine)
    c.start(machine)
    c.ctl('member', 'replace', 2)
    c.lose_disk(machine)
    expect_refusal(c, 'replace', 2)
    expect_refusal(c, 'replace', 7)


def test_node_removed_just_after_it_joined_is_not_listed_as_waiting(c):
    c.found(3)
    new = c.new_machine(4, **c.joining())
    c.start(new)
    c.ctl('member', 'add', new.peer)
    c.ctl('member', 'promote', 4)
    c.ctl('member', 'remove', 4)
    rows = c.ask('member', 'list')
    expect([row['role'] for row in rows] == ['voter'] * 3, f'the list is {rows}')


def test_replaced_disk_is_refused_when_it_returns(c):
    *rest, old = c.found(3)
    c.stop(old)
    new = c.new_machine(3, join=peer_list(rest))
    c.start(new)
    c.members = [*rest, new]
    c.ctl('member', 'replace', 3, new.peer)
    c.stop(new)
    c.start(old)
    c.until(lambda: old.role() in ('removed', 'halted'), 'the old disk is refused')
    expect(not c.serves(old) and not old.is_ready(), 'the old disk serves')
    c.start(new)
    c.settle()


def test_leader_that_advertises_a_lost_machine_adds_a_node(c):
    c.options['election-timeout-ms'] = 3000  # a busy machine causes no election
    c.options['bootstrap-wait-ms'] = 0
    *rest, old = c.plan(3)
    del old.options['election-timeout-ms']  # for a quick first election
    c.start(*c.members)
    c.settle()
    c.lose_disk(old)
    new = c.new_machine(3, join=peer_list(rest), initial_cluster=c.initial_cluster)
    c.start(new)
    c.members = [*rest, new]
    c.ctl('member', 'replace', 3, new.peer)
    c.lead(new)
    c.grow(4)
    expect(new.role() == 'leader', 'another leader has added the node')
    c.settle()


def test_every_verb_can_be_repeated(c):
    first, second, third = c.found(3)
    c.lead(first)
    new = c.new_machine(4, **c.joining())
    c.start(new)
    c.until_listed(new)
    c.lose_disk(third)
    c.start(third)
    for words in (['replace', 3], ['add', new.peer], ['promote', 4], ['add', new.peer]):
        c.ctl('member', *words)
        c.ctl('member', *words)
    for verb in ('demote', 'remove'):
        c.take_out(verb, second, 2)
        c.ctl('member', verb, 2)
    c.members = [first, third, new]
    c.settle()
    c.expect_out_of_service(second, 'removed')


def test_remove_while_another_voter_hangs_is_rejected(c):
    leader, other, hung = c.found(3)
    c.lead(leader)
    c.signal(hung, signal.SIGSTOP)
    for verb in ('remove', 'demote'):
        expect_refusal(c, verb, 2, at=[leader, other])
    c.lose_disk(hung)
    c.write(other)
    c.stop(leader, other)
    c.start(leader, other)
    c.ctl('member', 'remove', 3)
    c.members.remove(hung)
    c.settle()


def test_old_leader_with_an_uncommitted_change_follows_a_new_member(c):
    c.options['election-timeout-ms'] = 1000  # it leads for this long without followers
    old, *rest = c.found(3)
    c.lead(old)
    c.stop_clients(*c.members)  # so that the others have the shorter log
    c.stop(*rest)
    with Connection(old.port) as writer, Connection(old.port) as operator:
        writer.send(*(['SET', 'uncommitted', i] for i in range(50)))
        c.idle(0.1)
        operator.send(['CONCORDKV', 'MEMBER', 'ADD', 5, c.new_machine(5).peer])
        c.idle(0.2)
        c.stop(old)
    c.start(*rest, client=False)
    new = c.new_machine(4, **c.joining())
    c.start(new, client=False)
    c.add(new)
    c.lead(new)
    c.start(old)
    c.settle()


def test_seventy_members_in_one_term_all_write(c):
    """More than any table of members or of the origins of writes holds."""
    def change(*words):
        c.until(lambda: first.call('CONCORDKV', 'MEMBER', *words), f'{words} is accepted')
    first, = c.found(1)
    c.prepare_growth()
    machines = [c.new_machine(0, **c.joining()) for _ in range(10)]
    for base in range(2, 72, len(machines)):
        for number, machine in enumerate(machines, base):
            machine.number = number
        c.start(*machines, client=False)
        c.until(lambda: {m.number for m in machines} <= {
            row['node_id'] for row in c.ask('member', 'list')}, 'all new nodes are listed')
        for machine in machines:
            change('ADD', machine.number, machine.peer)
        for machine in machines:
            c.write(machine)
        c.lose_disk(*machines)
        for machine in machines[:-1] if base == 62 else machines:
            change('REMOVE', machine.number)
    c.stop(first)
    c.start(first, machine)  # the last one is still a member, but its disk is gone
    c.until_listed(machine)
    c.expect_out_of_service(machine, 'waiting')


# Repair


def test_repair_never_leads_by_the_configuration_of_its_snapshot(c):
    first, = c.found(1)
    c.ctl('compact')
    rest = c.grow(2, 3)
    c.write(first, 12)
    c.stop(first, how=signal.SIGTERM)
    damage_entry(c, first, 0.99)
    c.write(rest[0])
    c.stop(*rest)
    c.start(first)
    c.until(first.info, f'{first} answers')
    c.idle(ELECTIONS_S)
    c.stop(first)  # a restart does not end the suspension
    c.start(first)
    c.until(first.info, f'{first} answers')
    c.idle(ELECTIONS_S)
    expect(first.info()['raft_elections_won'] == '0', 'the node without a log has led')
    c.start(*rest)
    c.settle()
    c.lead(first)
    c.settle()


def test_repair_of_damage_before_the_growth_succeeds(c):
    first, = c.found(1)
    c.write(first, 3)
    c.grow(2, 3)
    c.write(first, 8)
    c.stop(first, how=signal.SIGTERM)
    damage_entry(c, first, 0)
    c.start(first)
    c.settle()


# Clones and restores


def expect_clone_to_halt(c, machine):
    twin = copy_disk(c, machine)
    c.start(twin)
    c.expect_out_of_service(twin, 'halted')
    c.settle()
    c.stop(machine, twin)
    c.start(twin)
    c.expect_out_of_service(twin, 'halted')
    c.start(machine)
    c.settle()
    expect(twin.peer not in c.ctl('member', 'list'), 'the clone is listed')


def test_clone_of_a_follower_halts(c):
    leader, _, follower = c.found(3)
    c.lead(leader)
    expect_clone_to_halt(c, follower)


def test_clone_of_the_only_voter_halts_also_after_a_move(c):
    first, = c.found(1)
    c.stop(first)
    moved = move_disk(c, first)
    c.start(moved)
    c.settle()
    expect_clone_to_halt(c, moved)


def test_restore_keeps_the_name_and_changes_the_id(c):
    first, *_ = c.found(3)
    ids = [cluster_id(first)]
    backup = c.back_up()
    for _ in range(2):
        lose_all(c)
        c.restore(backup.dir, backup.origin, first)
        c.start(first)
        c.settle()
        master = first.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', c.name)
        expect(master == ['127.0.0.1', str(first.port)], f'the master of the name is {master}')
        ids.append(cluster_id(first))
    expect(len(set(ids)) == 3, f'the clusters have the ids {ids}')


def test_restored_node_refuses_clients_at_its_first_start(c):
    first, = c.found(1)
    backup = c.back_up()
    lose_all(c)
    c.restore(backup.dir, backup.origin, first)
    for wait_ms, serves in ((LONG_WAIT_MS, False), (0, True), (LONG_WAIT_MS, True)):
        first.options['bootstrap-wait-ms'] = wait_ms
        c.start(first)
        if serves:
            c.settle()
        else:
            c.until(first.info, f'{first} answers')
            c.idle(ELECTIONS_S)
            expect(c.history.n_acknowledged == 0 and not first.is_ready(), 'it has not waited')
        c.stop(first)


def test_restore_in_place_of_a_member_of_a_working_cluster_halts(c):
    first, *rest = c.found(3)
    backup, history = c.back_up(), c.history
    c.lose_disk(first)
    c.restore(backup.dir, backup.origin, first)
    c.history.has_ended = True  # it must never serve
    first.options['bootstrap-wait-ms'] = LONG_WAIT_MS
    c.write(rest[0])
    c.start(first)
    c.expect_out_of_service(first, 'halted')
    c.history, c.members = history, [first, *rest]
    c.lose_disk(first)
    c.configure(first, join=peer_list(rest))
    c.start(first)
    c.ctl('member', 'replace', 1)
    c.settle()


def test_stale_node_that_finds_the_restored_cluster_halts(c):
    first, second, stale = c.found(3)
    backup = c.back_up()
    c.stop(stale)
    c.lose_disk(first, second)
    c.history.has_ended = True
    c.restore(backup.dir, backup.origin, first)
    c.configure(second, join=first.peer)
    c.start(first, second)
    c.add(second)
    c.start(stale)
    c.expect_out_of_service(stale, 'halted')
    c.settle()
    c.lose_disk(stale)
    c.configure(stale, join=first.peer)
    c.start(stale)
    c.add(stale)
    c.settle()


def test_halted_node_is_kept_by_deleting_its_file(c):
    """The operator restored by mistake, and returns to the old cluster."""
    first, *rest = c.found(3)
    backup, history = c.back_up(), c.history
    c.stop(*c.members)
    c.lose_disk(first)
    c.restore(backup.dir, backup.origin, first)
    c.start(first)
    c.settle()
    c.start(rest[0])
    c.expect_out_of_service(rest[0], 'halted')
    c.lose_disk(first)
    c.stop(rest[0])
    (rest[0].dir / 'halted').unlink()
    c.history, c.members = history, [first, *rest]
    c.configure(first, join=peer_list(rest))
    c.start(*c.members)
    c.ctl('member', 'replace', 1)
    c.settle()


sys.exit(directed.main(globals()))
