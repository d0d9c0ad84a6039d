# A tag publishes: docs/developing/release.md. The work is in the Makefile, where it can be run and tested without GitHub.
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

  upgrade:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          fetch-depth: 0 # the upgrade tests build released commits
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: 1.26.x
          check-latest: true
      - run: make kubernetes
      - run: env -u CI make test-install SHORT=1
      - run: env -u CI make release-tests

  publish:
    needs: [test, upgrade]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    permissions:
      contents: write # the release and its files
      packages: write # the images and the charts
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: 1.26.x
          check-latest: true
          cache: false # nothing that another run has left goes into a release
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: make publish REGISTRY="ghcr.io/$GITHUB_REPOSITORY" TAG="$GITHUB_REF_NAME" RELEASE_FLAGS=-trimpath
      - run: make attach TAG="$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

  site:
    needs: publish
    if: ${{ !contains(github.ref_name, '-') }} # the site shows no pre-release
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write # GitHub Pages checks where the site comes from
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install -y mkdocs mkdocs-material
      - run: make docs SOURCE_URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
      - uses: actions/upload-pages-artifact@56afc609e74202658d3ffba0e8f6dda462b719fa # v3.0.1
        with:
          path: bin/site
      - id: deploy
        uses: actions/deploy-pages@d6db90164ac5ed86f2b6aed7e0febac5b3c0c03e # v4.0.5
