#!/bin/sh
# scripts/publish uploads only a complete release, and publishes it last. gh, docker
# and helm are mocks that record their calls.
set -eu
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cp -RL --parents scripts/publish scripts/internal/lib.sh kubernetes/chart "$tree"
cd "$tree"
mkdir -p bin build/dist
echo image.version=1.2.3 >Dockerfile
printf '## 1.2.3\nnews\n' >CHANGELOG.md
cat >bin/gh <<'END'
#!/bin/sh
call="${0##*/} $*"
case $call in
'gh release view'*) echo "${IS_DRAFT:-release not found}" ;;
'helm package'*) cp "$2/values.yaml" build/dist/concordkv-1.2.3.tgz ;;
'helm template'*) awk '$1 == "repository:" { print "image: " $2 ":1.2.3" }' "$2" ;;
'helm lint'* | 'docker load'*) ;;
"${FAILS:-nothing}"*) exit 1 ;;
*) echo "$call" >>calls ;;
esac
END
chmod +x bin/gh && ln bin/gh bin/helm && ln bin/gh bin/docker
(
    cd build/dist
    for arch in amd64 arm64; do
        touch "concordkv-1.2.3-linux-$arch.tar.gz" "concordkv-1.2.3-image-$arch.tar.gz" \
            "concordkv-1.2.3-dropin-$arch.tar.gz" \
            "concordkv_1.2.3+deb12_$arch.deb" "concordkv_1.2.3+deb13_$arch.deb"
    done
    sha256sum concord* >SHA256SUMS
)
export PATH="$tree/bin:$PATH" TAG=v1.2.3 REGISTRY=registry.invalid GITHUB_REPOSITORY=Some/Fork \
    GITHUB_ACTOR=some GH_TOKEN=the-token

fail() { echo "$*" && cat out calls && exit 1; }
expect() { # exit code, text, number of uploads, variable, arguments
    wanted=$1 text=$2 n=$3 variable=$4 code=0
    shift 4
    : >calls
    env "$variable" scripts/publish --built "$@" >out 2>&1 || code=$?
    [ "$code $(wc -l <calls)" = "$wanted $n" ] || fail "$text: not exit code $wanted after $n calls"
    grep -q "$text" out || fail "no '$text'"
    ! grep -q the-token out calls || fail 'the token is shown'
}

expect 1 'sources.tar is missing' 0 FAILS=
touch build/dist/concordkv-1.2.3-bundled-sources.tar
expect 1 'has the version 1.2.3' 0 TAG=v1.2.4
expect 1 'published already' 0 IS_DRAFT=false
expect 1 'cannot read the release' 0 IS_DRAFT='HTTP 502'
expect 1 'leave out' 0 FAILS= --dryrun
expect 0 'dry run is complete' 0 GH_TOKEN= --dry-run
expect 1 retry 15 FAILS='helm push'
! grep -q draft=false calls || fail 'a part of a release is published'
expect 0 'is published' 16 IS_DRAFT=true
expect 0 'is published' 17 FAILS=
image=registry.invalid/some/fork:1.2.3
for name in $image $image-dropin; do
    grep -qx "docker manifest create $name $name-amd64 $name-arm64" calls || fail 'wrong images'
done
grep -q tgz build/dist/SHA256SUMS || fail 'the chart has no checksum'
echo damage >build/dist/concordkv-1.2.3-linux-arm64.tar.gz
expect 1 'has changed' 0 FAILS=
