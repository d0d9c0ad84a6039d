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
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # make verify compares with a released commit
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: 1.26.x # go.mod names the oldest patch, without security fixes
          check-latest: true
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      - run: make verify
      # CI=true would fail the tests that need root on Debian. .ci/run has those.
      - run: env -u CI make test
      - run: env -u CI make test-short
      - run: make release PLATFORMS=linux/amd64 RELEASE_FLAGS=-complete
