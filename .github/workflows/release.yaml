name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4.2.2
      - name: Compare the tag with the changelog
        run: |
          heading=$(grep -m 1 '^## [0-9]' CHANGELOG.md)
          expected="## ${GITHUB_REF_NAME#v}"
          [[ $heading == "$expected ("????-??-??")" ]] || { echo "CHANGELOG.md: expected '$expected (YYYY-MM-DD)', found '$heading'"; exit 1; }
  test:
    needs: tag
    uses: ./.github/workflows/ci.yaml
  release-check:
    needs: tag
    uses: ./.github/workflows/targets.yaml
    with:
      list: release-list
      minutes: 150
  release:
    needs: [test, release-check]
    permissions:
      contents: write
      packages: write
    env:
      IMAGE_NAME: ${{ vars.IMAGE_NAME || 'localhost/drover' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4.2.2
        with:
          fetch-depth: 0 # the packages' release number counts the commits
      - uses: actions/setup-go@v5.5.0
        with:
          go-version-file: go.mod
      - run: make packages image chart ARCHS="amd64 arm64"
      - run: mkdir build/release && cp build/packages/*.deb build/packages/*.rpm build/image/*.oci.tar build/chart/*.tgz build/release/
      - run: sha256sum -- drover* > SHA256SUMS
        working-directory: build/release
      - name: Push the image
        if: vars.IMAGE_NAME
        run: |
          podman login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE_NAME%%/*}" <<<"$TOKEN"
          podman manifest create release
          for archive in build/image/*.oci.tar; do podman manifest add release "oci-archive:$archive"; done
          podman manifest push --all release "docker://$IMAGE_NAME:${GITHUB_REF_NAME#v}"
        env:
          TOKEN: ${{ github.token }}
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md." -- drover* SHA256SUMS
        working-directory: build/release
        env:
          GH_TOKEN: ${{ github.token }}
