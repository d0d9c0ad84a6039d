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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          fetch-depth: 0 # the upgrade tests build released commits
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: 1.26.x
          check-latest: true
          cache: false # the tests run as root, with other cache folders
      - run: sudo hack/packages
      # Loop devices need root. Without CI=true, a test is skipped if the runner lacks what it needs.
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env -u CI PATH="$PATH" make kubernetes
      - run: sudo env -u CI PATH="$PATH" TIME=30m hack/parts '${{ matrix.parts }}'
