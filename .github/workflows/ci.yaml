name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # before a release

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27.5-bookworm
      options: --init --privileged --shm-size 4g # tests leave orphans and create network namespaces, and labs keep their memory in /dev/shm
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4.2.2
        with:
          fetch-depth: 0 # make lint compares with an earlier commit
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v4.6.2
        with:
          name: logs
          path: build/logs
          retention-days: 14
