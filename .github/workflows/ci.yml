name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        include:
          - suite: bookworm
            # Compose brings a container engine along, which scripts/check starts.
            command: >-
              apt-get -qq update && apt-get -qq install --install-recommends docker-compose &&
              .ci/run
          - suite: trixie
            command: scripts/check quick && scripts/check usual rest demo tsan valgrind asan lint
    runs-on: ubuntu-latest
    timeout-minutes: 90
    env:
      COMMAND: ${{ matrix.command }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # Privileged: tests use network namespaces and loop devices. The engine's files need a volume.
      - run: >
          docker run --rm --init --privileged --cgroupns host -v /dev:/dev -v /var/lib/docker
          -v "$PWD:/src" -w /src -e CI=true debian:${{ matrix.suite }}
          sh -c "chown -R root . && $COMMAND && scripts/build-deb"

  workflows:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
