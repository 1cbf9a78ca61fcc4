name: Release

on:
  push:
    tags: ['*']
  workflow_dispatch: # a dry run

permissions:
  contents: read

concurrency: release-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY: ${{ vars.REGISTRY }}
      TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
    steps:
      - if: github.event_name == 'push' && vars.REGISTRY == ''
        run: |
          echo "::error::set the repository's variable REGISTRY to the host of GitHub's container registry"
          exit 1
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - run: go install helm.sh/helm/v4/cmd/helm@v4.3.3
      - name: Build and test, without the token
        run: >
          sudo --preserve-env=REGISTRY,TAG,GITHUB_REPOSITORY env "PATH=$PATH"
          scripts/publish --dry-run
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/dist
          compression-level: 0
          if-no-files-found: error
      - name: Publish
        if: github.event_name == 'push'
        env:
          GH_TOKEN: ${{ github.token }}
        run: sudo chown -R "$USER" build/dist && scripts/publish --built
