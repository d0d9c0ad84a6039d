# A tag publishes: docs/how-to/publish.md. The work is in the Makefile, where it can be run and tested without GitHub.
name: Release

on:
  push:
    tags: ['v*']

permissions: {}

concurrency: release-${{ github.ref }}

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 120
    permissions:
      contents: write # the release and its files
      packages: write # the images and the charts
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: 1.26.x
          check-latest: true
          cache: false # nothing that another run has left goes into a release
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: make publish REGISTRY="ghcr.io/$GITHUB_REPOSITORY" TAG="$GITHUB_REF_NAME"
      - run: make attach TAG="$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
