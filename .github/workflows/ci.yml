name: CI

on:
  push:
    branches: [main]
  pull_request:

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
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      - run: make verify
      # CI=true would fail the tests that need root on Debian. .ci/run has those.
      - run: env -u CI make test
      - run: make release RELEASE_FLAGS='-platforms linux/amd64'
