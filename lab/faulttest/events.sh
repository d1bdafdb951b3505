#!/bin/sh
# Usage: events.sh BUILD NAME TEST [FLAG...]
#
# Shares the rows of TestEvents or TestCompare among JOBS lab kernels; the default is one for each CPU. On the real clock and as root, the
# floating addresses of soak-events run in namespaces of this host at the same time. Prints the result of each row, and keeps the output in
# BUILD/logs/NAME-*.log.
set -eu
build=$1 name=$2 status=0 jobs='' rest='' shards=${JOBS:-$(nproc)}
shift 2
mkdir -p "$build/logs"
log=$build/logs/$name
rm -f "$log"-*.log

has_virtual_clock() { "$build/drover" lab kernel | grep -q -- '-virtual)$'; }

if [ "$name" = soak-events ] && [ "$(id -u)" = 0 ] && ! has_virtual_clock; then
  [ -d /etc/drover ] || trap 'rmdir /etc/drover 2>/dev/null || true' EXIT # a mount point
  timeout --foreground -s KILL 90m unshare --net --mount --pid --kill-child --mount-proc "$@" -programs "$build" -kernel host >"$log-host.log" 2>&1 </dev/null &
  jobs=$! rest=lab
fi
for n in $(seq 0 $((shards - 1))); do
  "$build/drover" lab exec --memory 1536 --timeout 6h -- \
    "$@" -programs "$build" -kernel "$rest" -shards "$shards" -shard "$n" >"$log-$n.log" 2>&1 </dev/null &
  jobs="$jobs $!"
done
for job in $jobs; do wait "$job" || status=1; done
grep -hE -- '--- (PASS|FAIL|SKIP): TestEvents/|--- (PASS|FAIL): Test(Alertmanager|Reboot)|--- FAIL: TestCompare/|^compare: ' "$log"-*.log | sort -u | grep . || status=1
echo "The complete output is in $log-*.log."
exit $status
