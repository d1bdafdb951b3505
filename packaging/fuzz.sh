#!/bin/sh
# fuzz.sh DURATION: run each fuzz target of the repository for DURATION, and list those that fail.
set -eu
cd "$(dirname "$0")/.."
failed= count=0
for file in $(grep -rl --include='*_test.go' --exclude-dir=build '^func Fuzz' .); do
  for target in $(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p' "$file"); do
    count=$((count + 1))
    echo "$target in ${file%/*}"
    # -C, because a target can be in a nested module
    "${GO:-go}" test -C "${file%/*}" -vet=off -run '^$' -fuzz "^$target\$" -fuzztime "$1" -fuzzminimizetime 5x . || failed="$failed $target"
  done
done
[ -z "$failed" ] || { echo "failed:$failed" >&2; exit 1; }
echo "$count fuzz targets found nothing"
