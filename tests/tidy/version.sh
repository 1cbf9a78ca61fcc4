#!/bin/sh
# Programs, packages, images and the changelog have the version of
# CMakeLists.txt. Argument: the build.
set -eu
version=$(sed -n 's/^project(concordkv VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
check() { # place, its version
    [ "$2" = "${version:?}" ] || { echo "$1 has '$2', not $version" && exit 1; }
}
for program in concordkv concordctl; do
    check "$program" "$("$1/bin/$program" --version | cut -d' ' -f2)"
done
check debian/changelog "$(sed 's/.*(\(.*\)).*/\1/; q' debian/changelog)"
check CHANGELOG.md "$(sed -n 's/^## \([0-9][0-9.]*\).*/\1/p' CHANGELOG.md | sed q)"
check Dockerfile "$(sed -n 's/.*image\.version=//p' Dockerfile)"
check 'a compose file' "$(sed -n 's/.*IMAGE:-concordkv:\(.*\)}/\1/p' docker-compose*.yml | sort -u)"
echo "all have version $version"
