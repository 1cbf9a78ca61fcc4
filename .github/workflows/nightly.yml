name: Nightly

on:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:
    inputs:
      seed:
        description: The first seed, to repeat a run; empty for new seeds

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 355
    env:
      CHECK_MINUTES: 25 # for each of five stages
      CHECK_SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # the stage upgrade builds the last release
      # Privileged: tests use network namespaces, and scripts/check starts a container
      # engine of its own, whose files need a volume. Compose brings the engine along.
      - run: >
          docker run --rm --init --privileged --cgroupns host -v /dev:/dev -v /var/lib/docker
          -v "$PWD:/src" -w /src -e CI=true -e CHECK_MINUTES -e CHECK_SEED
          debian:bookworm sh -c 'chown -R root . && apt-get -qq update &&
          apt-get -qq install --install-recommends docker-compose && scripts/check long'
      - if: failure()
        run: sudo chmod -R a+rX build
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: |
            build/*.log
            build/stress
            build/redis-suite/*.log
            build/upgrade
            build/machine/*/*.log

  single:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: new seeds and libFuzzer
            suite: bookworm
            command: scripts/stress --minutes 30
          - name: status page
            suite: bookworm
            command: scripts/page-check
          - name: monitoring
            suite: bookworm
            command: >
              apt-get -qq install --install-recommends docker-compose &&
              . scripts/internal/lib.sh && . scripts/internal/compose.sh && engine_start &&
              scripts/cluster build && monitoring/drill /tmp/dashboard.png
          - name: scripts
            suite: bookworm # has Redis 7.0
            command: >
              scripts/install-deps bench && scripts/build release script_eval &&
              tests/script/compare.py build/release/tests/script_eval
          - name: move
            suite: bookworm
            command: >
              scripts/build release product && cd build/release && ../../tests/apps/go_build.sh &&
              ../../tests/apps/move.py bin/concordctl bin/concordkv apps_go
          - name: expiring fields
            suite: trixie # has Redis 8
            command: >
              scripts/build release product && PYTHONPATH=tests/lib
              tests/clients/expiring_fields.py build/release/bin/concordctl build/release/bin/concordkv
          - name: all of the stage compose with the Compose of Debian 13
            suite: bookworm
            command: >
              apt-get -qq install --install-recommends docker-compose &&
              . scripts/internal/lib.sh && . scripts/internal/compose.sh && engine_start &&
              scripts/internal/each-compose scripts/check compose
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      COMMAND: ${{ matrix.command }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The last word is the $0 by which scripts/internal/lib.sh finds the tree.
      - run: >
          docker run --rm --init --privileged --cgroupns host --shm-size 1g -v /var/lib/docker
          -v "$PWD:/src" -w /src -e CI=true debian:${{ matrix.suite }}
          sh -c "chown -R root . && scripts/install-deps check && $COMMAND" scripts/check

  compose-five:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      CI: true
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - run: sudo apt-get -qq update && sudo apt-get -qq install redis-tools busybox
      - name: Install a released Compose 5
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          mkdir -p ~/.docker/cli-plugins && cd "$RUNNER_TEMP"
          gh release download v5.6.0 --repo docker/compose --pattern 'docker-compose-linux-x86_64' \
            --pattern 'docker-compose-linux-x86_64.sha256'
          sha256sum -c docker-compose-linux-x86_64.sha256
          install docker-compose-linux-x86_64 ~/.docker/cli-plugins/docker-compose
          docker compose version --short | grep '^5\.'
      # Without root, and with the modes of a clone under umask 027.
      - run: chmod -R g-w,o= . && scripts/compose-check && tests/install/tutorial/tutorial.py

  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - run: sudo apt-get -qq update && sudo apt-get -qq install prometheus redis-tools ruby-sidekiq
      - run: sudo env "PATH=$PATH" CI=true scripts/kubernetes-check
