#!/bin/sh
# golangci.sh DIR [ARGUMENT...]: run golangci-lint. Compiling it takes minutes, so conda-forge's build is installed in DIR if micromamba
# is available.
set -eu
version=2.16.0
prefix=$1/golangci-$version
shift
if [ ! -x "$prefix/bin/golangci-lint" ] && command -v micromamba >/dev/null; then
  timeout 120 micromamba create -q -y -p "$prefix" --no-deps --override-channels -c conda-forge "golangci-lint=$version" || rm -rf "$prefix"
fi
[ ! -x "$prefix/bin/golangci-lint" ] || exec "$prefix/bin/golangci-lint" "$@"
exec "${GO:-go}" run "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$version" "$@"
