name: Release

on:
  push:
    tags: ['*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: sudo scripts/build-release
      - run: sudo scripts/release-check
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/dist
          compression-level: 0
          if-no-files-found: error
