"""Set up and operate a cluster with the commands of the manual. See README.md."""
import argparse
import json
import secrets
import shutil
import signal
import sys
import time
from typing import Any

from archive import Archive
from containers import Containers
from installation import RESULTS, eventually
from jobs import Jobs
from manual import line, lines
from packages import Packages

TARGETS = 'trixie', 'bookworm', 'compose', 'archive'
CHANGE = 'ACCESS#Change a password'
# These two are right to fire on a busy machine.
ALERTS = 'alertname!~"ConcordKV(DiskSlow|FrequentElections)"'


class Operator:
    def __init__(self, site: Any) -> None:
        self.site, self.admin = site, site.admin
        self.wait_healthy()
        self.jobs = Jobs(site)

    def wait_healthy(self) -> None:
        self.admin('concordctl wait-healthy --nodes 3 --timeout 120')

    def expect_series(self, query: str, n: int) -> None:
        found = json.loads(self.admin(
            f"promtool query instant -o json {self.site.prometheus} '{query}'"))
        assert len(found) == n, f'{query} has not {n} results: {found}'

    def await_series(self, query: str, n: int) -> None:
        eventually(lambda: self.expect_series(query, n))

    def expect_refusal(self, words: str, error: str) -> None:
        said = self.admin(f'! concordctl {words} 2>&1')
        assert error in said, f'concordctl {words} has not failed with {error}: {said}'

    def info(self, field: str) -> str:
        return self.admin(f"concordctl exec INFO | sed -n 's/^{field}://p'")

    def check_ready(self) -> None:
        """the backup advances, no alert is pending, and doctor finds nothing"""
        self.wait_healthy()
        self.await_series(f'max(concordkv_log_backup_timestamp_seconds) > {time.time()}', 1)
        self.await_series('concordkv_ready == 1 or concordkv_gateway_ready == 1', 4)
        self.await_series('concordkv:gateway:up == 1', 1)  # the rules are loaded
        # Without a range, alerts from before a restart of Prometheus would count for 5 minutes.
        self.await_series(f'last_over_time(ALERTS{{{ALERTS}}}[20s])', 0)
        print(self.admin(self.site.doctor))
        self.ready_since = time.time()

    def check_protection(self) -> None:
        """the nodes need TLS and a login, and the application's user is no operator"""
        self.expect_refusal('exec --user shop --password-file secrets/shop FLUSHALL', 'NOPERM')
        self.expect_refusal("get --password-file '' greeting", 'NOAUTH')
        self.expect_refusal("get --password-file '' --cacert '' greeting", 'TLS')

    def distribute(self, event: str) -> None:
        """Give the nodes the changed secrets, and wait until each has logged the event."""
        def has_reloaded() -> None:
            assert self.site.server_log(node).count(event) > before[node], f'{node}: no {event}'

        before = {node: self.site.server_log(node).count(event) for node in self.site.nodes}
        self.site.distribute_secrets()
        for node in before:
            eventually(has_reloaded)

    def change_secrets(self) -> None:
        """change the password of the nodes and the cluster secret"""
        self.admin('cp secrets/password secrets/old')
        for file, event in ('password', 'password_reloaded'), ('cluster-secret', 'tls_reloaded'):
            for command in lines(CHANGE, 'FILE'):
                self.admin(command.replace('FILE', f'secrets/{file}'))
                self.distribute(event)
        self.expect_refusal('get --password-file secrets/old greeting', 'WRONGPASS')
        self.jobs.work()

    def renew_certificate(self) -> None:
        """renew the certificate"""
        old = self.admin('cat secrets/node.crt')
        self.site.renew_certificate()
        assert self.admin('cat secrets/node.crt') != old, 'the certificate is the same'
        self.site.distribute_secrets()
        for address in self.site.tls_addresses:
            eventually(lambda: self.admin(f'echo "$(openssl s_client -connect {address})" | '
                                          'openssl x509 | cmp - secrets/node.crt'))
        self.jobs.work()

    def replace_ca(self) -> None:
        """replace the CA and all keys"""
        set_aside, trust_both, trust_new = lines('DEPLOYMENT#Change the secrets', 'secrets/ca.crt')
        self.admin(set_aside)
        self.site.renew_certificate()
        self.admin(trust_both)
        self.site.distribute_ca()
        self.distribute('tls_reloaded')
        self.admin(trust_new)
        self.site.distribute_ca()
        self.site.distribute_secrets()
        self.expect_refusal('get --cacert secrets/old.crt greeting', 'certificate')
        self.jobs.work()

    def change_login(self) -> None:
        """change the password of the application"""
        old, self.jobs.password = self.jobs.password, secrets.token_hex(32)
        self.admin(line(CHANGE, 'NEW').replace('NEW', self.jobs.password))
        self.jobs.stop()
        self.jobs.start()
        self.admin(line(CHANGE, 'OLD').replace('OLD', old))
        self.expect_refusal('get --user shop --password-file secrets/shop greeting', 'WRONGPASS')

    def expect_only_alert(self, labels: str) -> None:
        """Wait for this alert. No other may have fired since check_ready."""
        self.await_series(f'ALERTS{{alertstate="firing",{labels}}}', 1)
        seconds = int(time.time() - self.ready_since)
        self.expect_series(f'max_over_time(ALERTS{{alertstate="firing",{ALERTS}}}[{seconds}s])', 1)

    def kill_leader(self) -> None:
        """kill the leader: the jobs continue, and only its alert fires"""
        leader = self.admin('concordctl leader --address').split(':')[0]
        self.site.stop(leader)
        self.jobs.work()
        self.expect_only_alert(f'alertname="ConcordKVNodeDown",instance=~"{leader}.*"')
        self.site.start(leader)

    def stop_gateway(self) -> None:
        """stop the gateway: only its alert fires"""
        self.jobs.stop()
        self.site.stop('gateway')
        self.expect_only_alert('alertname="ConcordKVGatewayDown"')
        self.site.start('gateway')
        self.await_series('concordkv_gateway_ready == 1', 1)
        self.jobs.start()

    def upgrade(self) -> None:
        """upgrade the nodes while jobs run, then the gateway"""
        old = self.info('version')
        self.site.upgrade_nodes()
        self.jobs.work()
        self.jobs.stop()
        self.site.upgrade_rest()
        self.await_series('concordkv_gateway_elements_lost_total', 1)
        self.jobs.start()
        new = self.info('version')
        assert old != new, f'the nodes still run {old}'
        print(f'from {old} to {new}')

    def restore(self) -> None:
        """restore the backup, with jobs that have not run"""
        self.jobs.stop()
        self.jobs.leave_backlog()
        self.site.restore()
        self.jobs.start()

    def lose_majority(self) -> None:
        """the cluster continues from one node, with the jobs that wait"""
        self.jobs.stop()
        self.jobs.leave_backlog()
        self.wait_healthy()
        self.site.continue_from_survivor()
        self.jobs.start()

    def lose_all(self) -> None:
        """all nodes are lost: restore the backup on new machines"""
        self.jobs.stop()
        self.jobs.leave_backlog()
        self.site.restore_on_new_machines()
        self.jobs.start()

    def finish(self) -> None:
        """every acknowledged job has run once, and the nodes agree"""
        self.jobs.stop()
        self.admin('concordctl wait-healthy --nodes 3 --same-hash --timeout 120')
        for app in self.jobs.apps:
            print(f'{app.name}: {app.summary()}')


RUNS = {'new': [Operator.check_ready, Operator.check_protection, Operator.change_secrets,
                Operator.renew_certificate, Operator.change_login, Operator.kill_leader,
                Operator.check_ready, Operator.stop_gateway],
        'upgrade': [Operator.upgrade, Operator.check_ready]}


def operate(target: str, run: str) -> None:
    folder, began = RESULTS / f'{target}-{run}', time.monotonic()
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f'== {target}, {run}: set up; the logs are in {folder}')
    steps = [*RUNS[run], Operator.restore, Operator.check_ready]
    if target != 'compose' and run == 'new':
        steps.insert(steps.index(Operator.kill_leader), Operator.replace_ca)
        steps += Operator.lose_majority, Operator.check_ready
        steps += Operator.lose_all, Operator.check_ready
    with (Containers(folder) if target == 'compose' else
          Archive(folder) if target == 'archive' else Packages(folder, target)) as site:
        site.set_up(is_old=run == 'upgrade')
        operator = Operator(site)
        for step in [*steps, Operator.finish]:
            print(f'== {step.__doc__}')
            step(operator)
    print(f'== {target}, {run}: passed in {time.monotonic() - began:.0f} s\n')


def main() -> None:
    parser = argparse.ArgumentParser(prog='deployment-check', description=__doc__)
    parser.add_argument('targets', nargs='*', default=TARGETS[:1], help=', '.join(TARGETS))
    parser.add_argument('--only', choices=RUNS, help='make only this run')
    options = parser.parse_intermixed_args()
    if not set(options.targets) <= set(TARGETS):
        parser.error('the targets are ' + ', '.join(TARGETS))
    if 'archive' in options.targets and options.only != 'new':
        parser.error('the last release has no archive; add --only new')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for target in options.targets:
        for run in [options.only] if options.only else RUNS:
            operate(target, run)


main()
