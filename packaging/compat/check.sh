#!/bin/bash
# Usage: check.sh BUILD COMMIT...
#
# Builds each release, and checks that the programs in BUILD keep its names (names.sh) and read its data (stored.sh).
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/packaging/compat build=$1 status=0
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
GOBIN=$build/tools go install golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
export PATH=$build/tools:$PATH

for commit in "$@"; do
  echo "== release $commit"
  source=$work/source old=$work/programs
  rm -rf "$source" "$old"
  mkdir "$source"
  git -c safe.directory="$PWD" archive "$commit" | tar -x -C "$source"
  go build -C "$source" -buildvcs=false -o "$old/" ./cmd/...
  [ ! -f "$source/kubernetes/go.mod" ] || go build -C "$source/kubernetes" -buildvcs=false -o "$old/" ./cmd/...
  [ ! -d "$source/client" ] || go build -C "$source" -buildvcs=false -o "$old/client" "$here/testdata/client.go"
  "$here/names.sh" "$source" "$old" "$build" || status=1
  "$build/drover" lab exec --memory 512 -- "$here/stored.sh" "$old" "$build" </dev/null || status=1
done
exit $status
