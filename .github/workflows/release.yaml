name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the packages' release number counts the commits
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make packages ARCHS="amd64 arm64"
      - run: sha256sum -- *.deb *.rpm > SHA256SUMS
        working-directory: build/packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." -- *.deb *.rpm SHA256SUMS
        working-directory: build/packages
        env:
          GH_TOKEN: ${{ github.token }}
