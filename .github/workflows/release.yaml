name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  test:
    uses: ./.github/workflows/ci.yaml
  release:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the packages' release number counts the commits
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make packages image chart ARCHS="amd64 arm64"
      - run: mkdir build/release && cp build/packages/*.deb build/packages/*.rpm build/image/*.oci.tar build/chart/*.tgz build/release/
      - run: sha256sum -- drover* > SHA256SUMS
        working-directory: build/release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." -- drover* SHA256SUMS
        working-directory: build/release
        env:
          GH_TOKEN: ${{ github.token }}
