#!/bin/sh
# Usage: events.sh BUILD TEST [FLAG...]
#
# Shares the rows of TestEvents among JOBS lab kernels; the default is one for each CPU. As root, floating addresses run in namespaces of
# this host at the same time. Prints the result of each row, and keeps the timelines in BUILD/logs.
set -eu
build=$1 status=0 jobs='' rest='' shards=${JOBS:-$(nproc)}
shift
mkdir -p "$build/logs"
log=$build/logs/events
rm -f "$log"-*.log

if [ "$(id -u)" = 0 ]; then
  [ -d /etc/drover ] || trap 'rmdir /etc/drover 2>/dev/null || true' EXIT # a mount point
  unshare --net --mount --pid --kill-child --mount-proc "$@" -programs "$build" -timeline -kernel host >"$log-host.log" 2>&1 </dev/null &
  jobs=$! rest=lab
fi
for n in $(seq 0 $((shards - 1))); do
  "$build/drover" lab exec --memory 1536 --timeout 90m -- \
    "$@" -programs "$build" -timeline -kernel "$rest" -shards "$shards" -shard "$n" >"$log-$n.log" 2>&1 </dev/null &
  jobs="$jobs $!"
done
for job in $jobs; do wait "$job" || status=1; done
grep -hE -- '--- (PASS|FAIL|SKIP): TestEvents/' "$log"-*.log || status=1
echo "The timelines are in $log-*.log."
exit $status
