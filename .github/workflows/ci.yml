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
        suite: [bookworm, trixie]
    runs-on: ubuntu-latest
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # Privileged: tests use network namespaces and loop devices. There is no
      # container engine inside, so the job below tests the containers.
      - run: >
          docker run --rm --init --privileged -v /dev:/dev -v "$PWD:/src" -w /src
          debian:${{ matrix.suite }} sh -c 'chown -R root . && .ci/run && scripts/build-deb'

  compose:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache: false
      - run: sudo apt-get -qq update && sudo apt-get -qq install redis-tools
      - run: sudo env "PATH=$PATH" CI=true scripts/compose-check

  workflows:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
