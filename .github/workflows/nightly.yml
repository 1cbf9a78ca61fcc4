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
      CHECK_MINUTES: 60
      CHECK_SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v4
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
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: |
            build/*.log
            build/lives
            build/redis-suite/*.log
            build/upgrade
