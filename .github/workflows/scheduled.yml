# The long property tests, and the labs that need neither a real OpenStack nor virtual machines.
name: Scheduled tests

on:
  schedule:
    - cron: '43 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    continue-on-error: ${{ matrix.parts == 'explore' }} # new seeds also find the documented limitations
    strategy:
      fail-fast: false
      matrix:
        parts:
          - test-unit
          - test-race test-darwin
          - test-e2e test-guides
          - test-install
          - test-disks test-sanity
          - explore
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build released commits
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: 1.26.x
          check-latest: true
      - run: sudo hack/packages
      # Loop devices need root. Without CI=true, a test is skipped if the runner lacks what it needs.
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env -u CI PATH="$PATH" make kubernetes
      - run: sudo env -u CI PATH="$PATH" TIME=30m hack/parts '${{ matrix.parts }}'
