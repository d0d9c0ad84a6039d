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
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install -y mkdocs mkdocs-material
      - run: make docs SOURCE_URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
      - uses: actions/upload-pages-artifact@v3
        with:
          path: bin/site
      - id: deploy
        uses: actions/deploy-pages@v4
