name: Targets

on:
  workflow_call:
    inputs:
      list:
        description: The make target that prints the targets, each of which runs as a job
        type: string
        required: true
      minutes:
        description: The time limit of each job
        type: number
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-go@v5.5.0
        with:
          go-version-file: go.mod
      - id: list
        shell: bash
        run: make -s ${{ inputs.list }} | jq -Rr '"targets=\(split(" "))"' >>"$GITHUB_OUTPUT"

  make:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27.5-bookworm
      options: --init --privileged --shm-size 6g # tests leave orphans and create network namespaces, and labs keep their memory in /dev/shm
    timeout-minutes: ${{ inputs.minutes }}
    steps:
      - uses: actions/checkout@v4.2.2
        with:
          fetch-depth: 0 # some targets build earlier releases
      - uses: mamba-org/setup-micromamba@v2.0.5
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get -qq update # the image has no package lists, in which make newest finds the mirror
      - run: make ${{ matrix.target }}
        env:
          KERNEL_SOURCE: ${{ vars.KERNEL_SOURCE }} # for when Debian unstable no longer has the default; the real clock is too slow for a job
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v4.6.2
        with:
          name: logs-${{ matrix.target }}
          path: build/logs
          retention-days: 14
