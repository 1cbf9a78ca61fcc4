#!/usr/bin/python3
"""A frozen leader with the default election timeout, which adapts to the round trips.

Clients write to and read from every node all the time, and their replies are checked: see
tests/lives. A busy machine causes further elections, which must lose nothing either.
Arguments: concordctl, concordkv."""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'lives'))

import directed  # noqa: E402
from testbed import expect  # noqa: E402

FREEZES_MIN, FREEZES_MAX = 3, 20


def adapted_leader(c):
    """Return the leader and its term, once its followers are asked for less than the full time."""
    for machine in c.members:
        info = machine.info()
        if info.get('raft_role') == 'leader' and int(info['raft_election_timeout_ms']) < int(
                machine.call('CONFIG', 'GET', 'election-timeout-ms')[1]):
            return machine, int(info['raft_term'])
    return None


def n_confirmations(machines, leader):
    return sum(m.logged().count(f'leader_silence_confirmed leader={leader.number} ')
               for m in machines)


def replace_frozen_leader(c):
    """Return whether the others have agreed that the leader is silent. On a busy machine, the
    timer of an ordinary election can expire first."""
    old, term = c.until(lambda: adapted_leader(c), 'a leader has shortened the election timeout')
    others = [m for m in c.members if m is not old]
    c.write(old, 5)
    before = n_confirmations(others, old)
    old.freeze()
    c.until(lambda: any(info.get('raft_role') == 'leader' and int(info['raft_term']) > term
                        for info in (m.info() for m in others)), f'{old} is replaced')
    for machine in others:
        c.write(machine, 5)
        c.request(machine, c.history.audit)
    is_confirmed = n_confirmations(others, old) > before
    old.resume()
    c.request(old, c.history.read)
    c.settle()
    return is_confirmed


def test_frozen_leader_is_replaced_and_loses_no_write(c):
    for machine in c.found(3):
        for option, default in ('election-timeout-ms', '300'), ('election-timeout-min-ms', '0'):
            value = c.until(lambda: machine.call('CONFIG', 'GET', option), f'{machine} answers')[1]
            expect(value == default, f'--{option} is {value}, not the default {default}')
    confirmed = [replace_frozen_leader(c) for _ in range(FREEZES_MIN)]
    expect(any(confirmed) or any(replace_frozen_leader(c) for _ in range(FREEZES_MIN, FREEZES_MAX)),
           f'the followers have confirmed none of {FREEZES_MAX} silences')


sys.exit(directed.main(globals()))
