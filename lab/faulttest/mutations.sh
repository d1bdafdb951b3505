#!/bin/sh
# Usage, in the root of the repository: mutations.sh BUILD [FUNCTION]
#
# Disables one safeguard of the director at a time, and fails unless a row of TestEvents notices that for the expected reason.
set -eu
build=$1 only=${2:-} status=0
dir=$build/mutant
mkdir -p "$dir" "$build/logs"
trap 'rm -rf "$dir"' EXIT
cp "$build"/drover* "$dir"
go test -c -tags kernel,bench -o "$dir/faulttest" ./lab/faulttest

# mutate FILE FUNCTION RESULT ROW FAILURE makes a function return at once.
mutate() {
  [ "${only:-$2}" = "$2" ] || return 0
  sed -E "/^func (\(.*\) )?$2\(/a return $3" "$1" >"$dir/source"
  if cmp -s "$1" "$dir/source"; then echo "$1 has no function $2" >&2; exit 1; fi
  echo "{\"Replace\": {\"$1\": \"$dir/source\"}}" >"$dir/overlay.json"
  go build -buildvcs=false -tags urfave_cli_no_docs -ldflags '-s -w' -overlay "$dir/overlay.json" -o "$dir/" ./cmd/drover-director
  log=$build/logs/mutation-$2.log
  if ! "$dir/drover" lab exec --memory 1536 -- "$dir/faulttest" -test.v -test.run TestEvents -programs "$dir" -rows "^$4@" >"$log" 2>&1 </dev/null &&
    grep "^ *judges_bench_test.go:.*$5" "$log"; then
    echo "ok: $4 fails without $2"
  else
    echo "FAIL: $4 does not notice that $2 is disabled; see $log"
    status=1
  fi
}

mutate controller/director/internal/store/disk.go watchDisk '' storage-stalls 'no director reports storage'
mutate controller/director/warnings.go compareSpecs nil files-differ 'reported healthy before the next failure'
mutate controller/director/sync_subnets.go blockedSync nil sync-blocked 'no director reports sync_blocked'
mutate controller/director/internal/quorum/quorum.go evaluate nil vote-blocked 'reported healthy before the next failure'
mutate internal/daemon/process/lock_program.go LockProgram '' failover-with-stalled-storage 'the outage of .* exceeds'
exit $status
