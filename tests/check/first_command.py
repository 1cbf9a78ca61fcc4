#!/usr/bin/python3
"""The way that scripts/demo and scripts/check choose on imitated systems. Stubs stand for the
package manager, Docker and the build."""
import shutil
import unittest

from small_tree import SmallTree

TOOLS = 'sh awk basename cat date dirname env grep rm sed seq sleep tee uname sort paste'.split()
# A package is a file in installed/. The backports have libraft, and may be gone.
APT_GET = '''[ ! -e offline ] || exit 100
for word; do [ ! -e "dropped/$word" ] || exit 100; done
case $* in
*update*) [ ! -e gone ] || ! grep -qs backports apt/sources.list.d/* ;;
*) for word; do case $word in -*) ;; *) : >"installed/${word%=*}" ;; esac; done
esac'''
APT_CACHE = '! grep -qs backports apt/sources.list.d/* || echo "$2 | 0.22.1 | backports"'
DPKG_QUERY = 'for word; do [ ! -e "installed/$word" ] || echo "installed $word 1 all"; done'
DOCKER = '''case $1 in
compose) [ -e installed/docker-compose-v2 ] ;;
run) echo 'way: containers' ;;
esac'''


class FirstCommand(SmallTree):
    def imitate(self, system, user=0, has_apt=True, has_libraft=False, has_compose=True):
        for script in 'scripts/install-deps', 'scripts/internal/compose.sh':
            self.write(script, (self.tree / script).read_text().replace(
                '/etc/os-release', f'{self.tree}/os-release'))
        self.write('os-release', f'ID={system}\nVERSION_CODENAME=bookworm\n')
        self.write('apt/sources.list', 'deb http://mirror.example bookworm main\n')
        self.write('apt/sources.list.d/other.list', '')
        self.write(f'installed/{"docker-compose-v2" if has_compose else "docker-compose"}', '')
        self.write('tests/unit/util/empty', '')
        self.stub('scripts/build', 'echo "way: native"; exit 1')
        self.stub('scripts/cluster', 'echo "way: containers"; exit 1')
        stubs = {'docker': DOCKER, 'docker-compose': 'exit 1', 'id': f'echo {user}',
                 'pkg-config': f'exit {int(not has_libraft)}', 'dpkg': '[ "$3" = ge ]'}
        if has_apt:
            stubs.update({'apt-get': APT_GET, 'apt-cache': APT_CACHE, 'dpkg-query': DPKG_QUERY})
        for name, script in stubs.items():
            self.stub(f'bin/{name}', script)
        for tool in TOOLS:
            (self.tree / 'bin' / tool).symlink_to(shutil.which(tool))

    def start(self, *command):
        return self.call(*command, env={'PATH': f'{self.tree}/bin', 'CONCORDKV_APT_DIR': 'apt'})

    def expect_containers(self):
        for command in ['scripts/demo'], ['scripts/check', 'quick']:
            self.start(*command)
            self.assertIn('way: containers', self.output)

    def backports(self):
        return [*(self.tree / 'apt/sources.list.d').glob('concordkv-*')]

    def test_debian_with_root_builds_natively(self):
        self.imitate('debian')
        self.start('scripts/demo')
        self.assertIn('way: native', self.output)
        self.assertEqual(len(self.backports()), 1)

    def test_debian_without_sudo_uses_docker(self):
        self.imitate('debian', user=1000)
        self.expect_containers()

    def test_other_debian_uses_docker_if_it_lacks_a_package(self):
        self.imitate('debian')
        self.write('os-release', 'ID=debian\nVERSION_CODENAME=forky\n')
        self.write('apt/sources.list', 'deb http://mirror.example forky main\n')
        self.write('dropped/libcsv-dev', '')
        self.expect_containers()
        (self.tree / 'dropped/libcsv-dev').rename(self.tree / 'dropped/rclone')
        self.start('scripts/check', 'quick')
        self.assertIn('way: containers', self.output)
        self.start('scripts/demo')
        self.assertIn('way: native', self.output)

    def test_targets_of_tests_are_found_with_each_cmake(self):
        for name in '[=[util/test_file]=]', '"util/test_file"':
            self.write('tests/CTestTestfile.cmake', f'add_test({name} "{self.tree}/tests/unit")\n')
            self.call('scripts/internal/test-targets', self.tree)
            self.assertEqual(self.output, 'util/test_file tests/unit\n')

    def test_fedora_with_libraft_uses_docker(self):
        self.imitate('fedora', has_apt=False, has_libraft=True)
        self.expect_containers()

    def test_ubuntu_with_a_broken_compose_gets_version_2(self):
        self.imitate('ubuntu', has_compose=False)
        self.expect_containers()
        self.assertTrue((self.tree / 'installed/docker-compose-v2').exists())

    def test_debian_without_backports_keeps_apt_working_and_uses_docker(self):
        self.imitate('debian')
        self.write('gone', '')
        self.assertEqual(self.start('scripts/install-deps'), 1)
        self.assertIn('install Docker', self.output)
        self.expect_containers()
        self.assertEqual(self.backports(), [])

    def test_backports_that_vanish_later_are_removed(self):
        self.imitate('debian')
        self.assertEqual(self.start('scripts/install-deps'), 0, self.output)
        self.write('gone', '')
        self.assertEqual(self.start('scripts/install-deps', 'quick'), 0, self.output)
        self.assertEqual(self.backports(), [])

    def test_backports_stay_if_the_whole_mirror_fails(self):
        self.imitate('debian')
        self.assertEqual(self.start('scripts/install-deps'), 0, self.output)
        before = [path.read_text() for path in self.backports()]
        self.write('offline', '')
        self.assertEqual(self.start('scripts/install-deps', 'quick'), 1, self.output)
        self.assertIn('apt-get update failed', self.output)
        self.assertEqual([path.read_text() for path in self.backports()], before)


if __name__ == '__main__':
    unittest.main()
