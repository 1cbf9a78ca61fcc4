#!/usr/bin/python3
"""The image that replaces that of Redis. Arguments: its name, and those of unittest."""
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / 'lib'), str(HERE.parent / 'deployment')]
sys.dont_write_bytecode = True
import manual  # noqa: E402
from testbed import encode, expect, until  # noqa: E402

IMAGE = sys.argv.pop(1)
NAME = f'concordkv-dropin-{os.getpid()}'
LIMIT_S = 300
N_KILLS = 5
STEPS = 'adding', 'copying', 'promoting', 'handing over', 'recording'  # as `grow` prints them
REFERENCE = 'reference/REDIS-SERVER'
RULES = 'shop on >shop-secret ~* &* +@all -@dangerous +info'
USER = ' --user ' + RULES


def sh(script, cwd=None, check=True):
    """Return both outputs."""
    done = subprocess.run(['bash', '-ec', manual.as_typed(script)], cwd=cwd, text=True,
                          timeout=4 * LIMIT_S, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env={**os.environ, 'COMPOSE_PROJECT_NAME': NAME,
                               'CONCORDKV_DROPIN_IMAGE': IMAGE})
    expect(not check or done.returncode == 0, f'{script} failed:\n{done.stdout}')
    return done.stdout.strip()


def recipes(heading, page='IMAGE'):
    """The commands of a section of the manual, for the image under test."""
    found = re.findall(r'(?ms)^```(?:sh|yaml)\n(.*?)^```$', manual.section(f'{page}#{heading}'))
    rules = shlex.join(RULES.split())
    return [block.replace('concordkv-dropin', IMAGE).replace('NAME RULES', rules)
            for block in found]


class Conventions(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir.chmod(0o755)
        (self.dir / 'redis.conf').write_text('requirepass sesame\n')
        (self.dir / 'empty.conf').touch()
        (self.dir / 'password').write_text('sesame\n')
        self.run_ = f'docker run --network none -v {self.dir}:/given:ro'

    def serves(self, options, command, uid):
        """The server needs the password, writes as this user, and exits at SIGTERM."""
        try:
            sh(f'{self.run_} -d --name {NAME} {options} {IMAGE} {command}')
            until(lambda: 'NOAUTH' in sh(f'docker exec {NAME} redis-cli ping', check=False),
                  f'the password is required with {options} {command}')
            folder = '/bitnami/redis/data' if '/bitnami' in options else '/data'
            probe = ('/usr/local/bin/valkey-cli --no-auth-warning -a sesame set k v; '
                     f'concordctl get k; stat -c %u {folder}/concordkv')
            self.assertEqual(sh(f'docker exec {NAME} sh -c "{probe}"'), f'OK\nv\n{uid}')
            sh(f'docker stop -t {LIMIT_S} {NAME}')
            self.assertEqual(sh(f'docker wait {NAME}'), '0')
        except AssertionError:
            print(sh(f'docker logs {NAME}', check=False))
            raise
        finally:
            sh(f'docker rm -fv {NAME}', check=False)

    def test_commands_users_and_passwords(self):
        for case in (
                ('--read-only --tmpfs /data:mode=700', '--requirepass sesame', 999),
                ('--read-only --user 1234', '/given/redis.conf', 1234),
                ('--user redis -e REDIS_PASSWORD=sesame', '', 999),
                ('--cap-drop ALL -e VALKEY_EXTRA_FLAGS="--requirepass sesame"', 'valkey-server', 0),
                ('-e REDIS_PASSWORD=other', "sh -c 'exec redis-server --requirepass sesame'", 0),
                ('--tmpfs /bitnami/redis/data -e REDIS_PASSWORD=sesame',
                 '/opt/bitnami/scripts/redis/run.sh', 1001),
                ('--entrypoint redis-server -e REDIS_ARGS="--requirepass sesame"', '', 0),
                ('-e REDIS_PASSWORD_FILE=/given/password', 'redis-server /given/empty.conf', 999)):
            with self.subTest(case):
                self.serves(*case)

    def test_version_ignores_the_variables(self):
        self.assertIn('concordkv=', sh(f'{self.run_} --rm -e REDIS_PASSWORD=x {IMAGE} --version'))

    def test_settings_without_effect_stop_the_start(self):
        for options, cause in (('-e REDIS_PASSWORD_FILE=/given/empty.conf', 'cannot read'),
                               ('-e REDIS_TLS_ENABLED=yes', 'REDIS_TLS_ENABLED'),
                               ('--tmpfs /bitnami/redis/data', 'ALLOW_EMPTY_PASSWORD')):
            self.assertIn(cause, sh(f'! {self.run_} --rm {options} {IMAGE}'))

    def test_full_disk_stops_the_import_and_leaves_only_the_file(self):
        (self.dir / 'appendonly.aof').write_bytes(
            b''.join(encode('SET', i, os.urandom(1000000)) for i in range(30)))
        script = 'cp /given/appendonly.aof . && ! redis-server --appendonly yes && echo left: *'
        out = sh(f'{self.run_} --rm --tmpfs /data:size=48m -e CONCORDKV_SEGMENT_BYTES=1m '
                 f'{IMAGE} sh -c "{script}"')
        self.assertRegex(out, '(?is)space.*cannot import.*left: appendonly.aof$')


class Sidekiq(unittest.TestCase):
    def sh(self, script):
        return sh(script, self.dir)

    def events(self, kind):
        """The numbers of the jobs with this event, which the programs write into a file."""
        lines = (self.dir / 'journal').read_text().split('\n')[:-1]
        return [int(line.split()[2]) for line in lines if line.startswith(kind + ' ')]

    def enqueue(self, first, n):
        self.sh('docker compose run --rm -T worker ruby -r /app/sidekiq_app.rb '
                f"-e '({first}...{first + n}).each {{ |n| Job.perform_async(n) }}'")
        self.assertFalse(set(self.events('ran')) & set(range(first, first + n)))
        return [*range(first, first + n)]

    def until_ran(self, jobs):
        until(lambda: set(self.events('ran')) >= set(jobs), 'all jobs have run', LIMIT_S)

    def progress(self):
        n = len(self.events('ran'))
        until(lambda: len(self.events('ran')) > n + 20, 'more jobs have run', LIMIT_S)

    def edit(self, old, new):
        file = self.dir / 'docker-compose.yml'
        self.assertIn(old, file.read_text())
        file.write_text(file.read_text().replace(old, new, 1))

    def replace_image(self):
        self.edit('image: concordkv-test-sidekiq',
                  manual.line('IMAGE#Replace', 'image:').replace('concordkv-dropin', IMAGE))

    def add_endpoints(self):
        line = manual.line(f'{REFERENCE}#Move to', 'environment:')
        self.edit('    restart:', f'    {line}\n    restart:')

    def start_web(self):
        """Enqueue jobs until the container is killed."""
        self.sh(f'docker compose run -d --no-deps --name {NAME}-web -e APP_FIRST_JOB=2000 '
                'worker ruby /app/sidekiq_app.rb')
        until(lambda: self.events('ok'), 'jobs are enqueued', LIMIT_S)

    def ctl(self, line):
        return self.sh(f'docker run --rm --network {NAME}_default {IMAGE} concordctl {line} '
                       f'--endpoints kv1:6379,kv2:6379,kv3:6379 --timeout {LIMIT_S}')

    def setUp(self):
        sh('''sh -ec '. scripts/internal/lib.sh; . scripts/internal/compose.sh; compose_require
            base=${CONCORDKV_BASE:-$(debian_image trixie)}
            docker build -q --build-arg "BASE=$base" -t concordkv-test-sidekiq tests/install/dropin
            ' scripts/check''', manual.ROOT)
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(HERE / 'docker-compose.yml', self.dir)
        shutil.copy(HERE.parents[1] / 'apps/programs/sidekiq_app.rb', self.dir)
        (self.dir / 'state').symlink_to('run')
        (self.dir / 'journal').touch()
        self.addCleanup(self.sh, f'docker rm -fv {NAME}-kv{{1,2,3}} {NAME}-web || :; '
                        'docker compose down -v -t 1 --remove-orphans; '
                        f'docker volume rm -f {NAME}_kv{{1,2,3}}; '
                        f'docker run --rm -v "$PWD:/app" {IMAGE} sh -c "rm -rf /app/backups*"')

    def test_no_job_is_lost_from_redis_to_a_cluster_whose_leaders_die(self):
        start, (move,) = recipes('Replace')[0], recipes('Move to', REFERENCE)
        self.sh('docker compose up -d redis')
        jobs = self.enqueue(0, 300)
        self.assertIn('/redis-server',
                      self.sh('docker compose exec -T redis redis-cli -a sesame info server'))
        self.replace_image()
        self.sh(start)
        self.until_ran(jobs)

        self.sh('docker compose stop worker')
        jobs += self.enqueue(1000, 300)
        for i in 1, 2, 3:
            self.sh(f'''docker run -d --name {NAME}-kv{i} --network {NAME}_default \
                --network-alias kv{i} {IMAGE} concordkv --id {i} --data-dir /data \
                --initial-cluster 1=kv1:7379,2=kv2:7379,3=kv3:7379 --listen-peer 0.0.0.0:7379 \
                --listen-client 0.0.0.0:6379 --advertise-client kv{i}:6379 --protected-mode no''')
        self.ctl('wait-healthy --nodes 3')
        self.add_endpoints()
        self.sh(move)
        self.start_web()
        for _ in range(N_KILLS):
            self.progress()
            leader = f'{NAME}-{self.ctl("leader --address").split(":")[0]}'
            self.sh(f'docker kill {leader}')
            self.progress()
            self.sh(f'docker start {leader}')
            self.ctl('wait-healthy --nodes 3')
        self.sh(f'docker kill {NAME}-web')
        jobs += self.events('ok')
        self.until_ran(jobs)
        ran = self.events('ran')
        self.assertEqual(len(ran), len(set(ran)), 'a job ran twice')
        self.assertEqual(self.events('error') + self.events('no'), [])
        print(f'{len(jobs)} jobs ran once, through {N_KILLS} kills of the leader')

    def redis(self, line, options=''):
        """Send a command as the application's user, once the service answers."""
        cli = ('docker compose exec -T redis redis-cli -e --no-auth-warning --user shop '
               f'--pass shop-secret {options}')
        until(lambda: sh(f'{cli} ping', self.dir, check=False) == 'PONG', 'redis answers', LIMIT_S)
        return self.sh(f'{cli} {line}')

    @staticmethod
    def create_user():
        """That recipe, without the start of the application."""
        return recipes('Replace')[1].removesuffix(' &&\ndocker compose up -d\n')

    def started(self):
        return self.sh('docker inspect -f "{{.State.StartedAt}}" $(docker compose ps -q worker)')

    def kill_growth(self, grow, step):
        """Kill that command of the manual when it reports this step."""
        prefix, command = grow.split(' concordctl ')
        script = (f'exec 3< <(exec concordctl {command} 2>&1); while read -r line <&3; do '
                  f'echo "$line"; [[ $line != "{step}"* ]] || {{ kill -9 $! || :; exit 0; }}; '
                  'done; exit 1')
        self.sh(f'{prefix} bash -c {shlex.quote(script)}')

    def test_no_job_is_lost_from_redis_to_three_nodes_and_back(self):
        self.edit('--requirepass sesame', '--requirepass sesame' + USER)
        self.edit('//:sesame@', '//shop:shop-secret@')
        original = (self.dir / 'docker-compose.yml').read_text()
        self.sh('docker compose up -d redis')
        jobs = self.enqueue(0, 300)
        self.replace_image()
        self.edit(USER, '')
        self.sh(recipes('Replace')[1])
        self.until_ran(jobs)
        self.assertIn('leader', self.sh('docker compose run --rm -T -e CONCORDKV_PASSWORD=sesame '
                                        'redis concordctl status'))

        fetch, growth = recipes('Grow')[:2]
        *first, grow, restart = growth.replace('\\\n', '').splitlines()
        self.assertEqual(len(first) + 2, 4)
        self.start_web()
        worker = self.started()
        self.sh(fetch + '\n'.join(first))
        self.progress()
        self.assertEqual(self.started(), worker)
        # Like Redis, a killed server can lose the reply that has a worker's job.
        self.sh('docker compose stop worker')
        for step in STEPS[:-1]:
            self.kill_growth(grow.removesuffix(' &&'), step)
            self.sh('docker compose kill redis && docker compose start redis')
            n = len(self.events('ok'))
            until(lambda: len(self.events('ok')) > n + 1, 'jobs are enqueued', LIMIT_S)
        self.sh('docker compose start worker')
        self.kill_growth(grow.removesuffix(' &&'), STEPS[-1])
        self.progress()
        self.assertIn('restart this service', self.sh(f'{grow}\n{restart}'))
        self.progress()
        self.assertIn('already', self.sh(grow.removesuffix(' &&')))
        members = self.sh('docker compose exec -T redis concordctl member list')
        self.assertEqual(sorted(re.findall(r'(\w+):7379', members)), ['kv1', 'kv2', 'kv3'])
        leader = self.sh('docker compose exec -T redis concordctl leader --address').split(':')[0]
        self.sh(f'docker compose kill {leader}')
        self.progress()
        # As if .env were lost.
        self.sh('COMPOSE_FILE=docker-compose.yml docker compose up -d redis')
        until(lambda: 'CONCORDKV_ENDPOINTS=kv1:6379' in self.sh('docker compose logs redis'),
              'the service names the variable', LIMIT_S)
        # A node that starts first can get the address of the service, and so its clients.
        self.sh('docker compose up -d --no-deps redis')
        self.progress()
        self.sh(f'docker compose start {leader}')
        self.assertIn('gateway_started', self.sh('docker compose logs redis'))

        self.sh('docker compose stop worker')
        jobs += self.enqueue(1000, 300)
        export, start = recipes('Go back')
        self.sh(export)
        (self.dir / 'docker-compose.yml').write_text(original)
        self.sh(start)
        self.assertIn('/redis-server', self.redis('info server'))
        self.progress()
        self.sh(f'docker kill {NAME}-web')
        jobs += self.events('ok')
        self.until_ran(jobs)
        print(f'all {len(jobs)} jobs ran, through {len(STEPS)} kills of the growth')

    def test_service_with_tls_grows_without_further_options(self):
        fetch, growth, _, variables, _ = recipes('Grow')
        make = f'{manual.ROOT}/scripts/certificates tls'
        self.sh(f'{make} redis kv1 kv2 kv3; {make} --client shop; chmod -R a+rX tls')
        mount = manual.line('IMAGE#Grow', ':/tls')
        files = '--cacert /tls/ca.crt --cert /tls/client-shop.crt --key /tls/client-shop.key'
        self.replace_image()
        self.edit('--requirepass sesame', '--requirepass sesame --port 0 --tls-port 6379 '
                  '--tls-cert-file /tls/node.crt --tls-key-file /tls/node.key '
                  '--tls-ca-cert-file /tls/ca.crt --tls-client-cert-file /tls/client-shop.crt '
                  '--tls-client-key-file /tls/client-shop.key')
        self.edit('"redis:/data"', f'"redis:/data", "{mount}"')
        self.sh(self.create_user() + '\n' + fetch)
        self.redis('set order paid', f'--tls {files}')
        nodes = self.dir / 'docker-compose.grow.yml'
        nodes.write_text(nodes.read_text().replace('&environment\n', '&environment\n' + variables)
                         .replace(':/data"', f':/data", "{mount}"'))
        self.sh(growth)
        self.assertEqual(self.redis('get order', f'--tls {files}'), 'paid')
        members = self.sh('docker compose exec -T redis concordctl member list')
        self.assertEqual(sorted(re.findall(r'(\w+):7379', members)), ['kv1', 'kv2', 'kv3'])


class Restores(unittest.TestCase):
    SERVICE = ('volumes: {redis: {}}\nservices:\n  redis:\n'
               f'    image: {IMAGE}\n    command: redis-server --requirepass sesame\n'
               '    volumes: ["redis:/data"]\n    restart: unless-stopped\n')

    def sh(self, script, check=True):
        return sh(script, self.dir, check)

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.save, backup, self.verify = recipes('Back up')
        self.from_backup, self.from_rdb, self.undo = recipes('Restore')
        self.file = self.dir / 'docker-compose.yml'
        self.file.write_text(self.SERVICE + backup)
        self.addCleanup(self.sh, 'docker compose down -v -t 1 --remove-orphans; '
                        f'docker volume rm -f {NAME}_kv{{1,2,3}}; '
                        f'docker run --rm -v "$PWD:/app" {IMAGE} sh -c "rm -rf /app/backups*"')
        self.sh(recipes('Replace')[1])
        self.n_writes = 0

    def redis(self, line, login='-a sesame'):
        cli = f'docker compose exec -T redis redis-cli -e --no-auth-warning {login}'
        until(lambda: self.sh(f'{cli} dbsize', False).isdigit(), 'redis answers', LIMIT_S)
        return self.sh(f'{cli} {line}')

    def write(self):
        """Write a new value, and wait until the continuous backup has it."""
        self.n_writes += 1
        self.redis(f'set user:1 write-{self.n_writes}')
        export = ('docker compose exec -T backup concordctl export --format rdb '
                  '--from-backup /backups | cat -v')
        until(lambda: f'write-{self.n_writes}' in self.sh(export, False), 'a backup', LIMIT_S)

    def restore(self, recipe):
        self.sh(recipe)
        self.assertEqual(self.redis('get user:1'), f'write-{self.n_writes}')

    def check_worst_days(self, recipe, refused, prepare):
        """Restore after a refusal, on an empty machine, and twice."""
        state = ("docker compose ps -q | xargs -r docker inspect -f "
                 "'{{.State.Status}} {{.State.StartedAt}}'")
        for event in ':', 'docker compose down -v', ':':
            self.write()
            self.sh(f'{prepare}\n{event}')
            before = self.sh(state)
            self.assertIn('the data are unchanged', self.sh(f'! {{ {refused} }}'))
            self.assertEqual(self.sh(state), before)
            self.restore(recipe)
        self.restore(recipe)
        self.write()
        self.sh('docker compose stop backup')
        self.redis('set user:1 lost')
        self.restore(self.from_backup)

    def test_backup_is_restored_on_the_worst_days(self):
        self.check_worst_days(self.from_backup, self.from_backup.replace(
            'restore /backups', "restore /backups --at '10d ago'"), self.verify)
        self.assertEqual(self.redis('exists user:1', '--user shop --pass shop-secret'), '1')

    def test_rdb_file_is_restored_on_the_worst_days(self):
        self.check_worst_days(
            self.from_rdb, self.from_rdb.replace('backup.rdb', 'cut.rdb'),
            f'{self.save}head -c -3 backup.rdb >cut.rdb\n'
            'docker compose exec -T redis concordctl put user:1 lost')

    def test_deleted_keys_are_restored(self):
        self.write()
        moment = self.sh('date +@%s.%3N')
        self.redis('del user:1')
        until(lambda: 'restored 1 key' in self.sh(self.undo.replace('10m ago', moment), False),
              'the backup has that moment', LIMIT_S)
        self.assertEqual(self.redis('get user:1'), 'write-1')

    def test_three_nodes_are_restored_and_grow_again(self):
        fetch, growth, check, _, empty = recipes('Grow')
        self.redis('set user:1 saved')
        self.sh(self.save)
        (self.dir / '.env').write_text('LAST_LINE=has-no-end')
        self.sh(fetch + growth + check)
        self.write()
        self.restore(self.from_backup)
        self.assertIn('another cluster', self.sh(growth, False))
        self.restore(empty + growth)
        self.sh(self.from_rdb)
        self.assertEqual(self.redis('get user:1'), 'saved')
        self.write()
        self.restore(self.from_backup)

    def test_service_grows_and_is_restored_after_a_return(self):
        fetch, growth, _, _, empty = recipes('Grow')
        self.sh(fetch + growth)
        self.write()
        self.restore(''.join(recipes('Go back')))  # the image imports the files for Redis
        self.restore(empty + growth)
        until(lambda: '--history' in self.sh(self.verify, False), 'the backup doubts', LIMIT_S)
        self.sh(manual.line(f'{REFERENCE}#Going back', '--confirm'))
        self.write()
        self.sh(f'docker compose rm -sf redis; docker volume rm {NAME}_redis')
        self.assertIn('set CONCORDKV_ENDPOINTS', self.sh('! docker compose run --rm -T redis'))
        usual = self.file.read_text()
        endpoints = manual.line(f'{REFERENCE}#Move to', 'environment:')
        self.file.write_text(usual.replace('    restart:', f'    {endpoints}\n    restart:', 1))
        self.restore('docker compose up -d redis')
        self.file.write_text(usual)
        self.restore(self.from_backup)

    def test_recipes_of_release_0_8_restore(self):
        from_backup, from_rdb = (HERE / 'restore-0.8.txt').read_text().split('\n\n')
        self.write()
        self.restore(from_backup)
        self.sh(self.save)
        self.redis('set user:1 lost')
        self.restore(from_rdb)


if __name__ == '__main__':
    unittest.main(verbosity=2)
