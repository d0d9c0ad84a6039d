name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by release.yml

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    env:
      QUICK_VARIANT: '' # all steps share the optimized packages, which saves time and disk space
      GOFLAGS: -count=1 # no cached test results
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          fetch-depth: 0 # the tests read released commits
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: 1.26.x # go.mod names the oldest patch, without security fixes
          check-latest: true
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      - run: make kubernetes
      - run: make verify
      # CI=true would fail the tests that need root on Debian. .ci/run has those.
      - run: env -u CI make test SLOW=1
      - run: env -u CI make test-short
      - run: make release PLATFORMS=linux/amd64 RELEASE_FLAGS=-complete
