#!/bin/sh
# fuzz.sh DURATION: run each fuzz target of the repository for DURATION, and list those that fail.
set -eu
cd "$(dirname "$0")/.."
log=$(mktemp)
trap 'rm -f "$log"' EXIT

# -C, because a target can be in a nested module.
fuzz() {
  status=0
  "${GO:-go}" test -C "$1" -vet=off -run '^$' -fuzz "^$2\$" -fuzztime "$3" -fuzzminimizetime 5x . >"$log" 2>&1 || status=$?
  cat "$log"
  return "$status"
}

# On a busy machine, Go can report the end of the duration as a failure, without an input.
spurious() { grep -qx ' *context deadline exceeded' "$log" && ! grep -q 'Failing input' "$log"; }

failed= count=0
for file in $(grep -rl --include='*_test.go' --exclude-dir=build '^func Fuzz' .); do
  for target in $(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p' "$file"); do
    count=$((count + 1))
    echo "$target in ${file%/*}"
    fuzz "${file%/*}" "$target" "$1" || { spurious && fuzz "${file%/*}" "$target" "$1"; } || failed="$failed $target"
  done
done
[ -z "$failed" ] || { echo "failed:$failed" >&2; exit 1; }
echo "$count fuzz targets found nothing"
