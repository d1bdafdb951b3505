#!/bin/sh
# Usage: bench.sh BUILD SYSTEMS SIZES TEST [FLAG...]
#
# Runs the test program for each system and size, each in a kernel of its own, and JOBS at a time. Prints a table, and keeps
# the output in BUILD/logs, with LABEL in its name. BITS is conn_tab_bits. With agents, a million entries need 7 GiB.
#
# "served" is the time from the event until the real connections have responded or broken, and "complete" until the holder also has all
# entries. A reboot counts from the start of the host, and a drain from the end of its real connections. CPU time is that of the daemons on
# both directors until -aftermath later, without the kernel's sync threads. It includes time in which this machine ran other work.
# With agents before Linux 6.14, most of it is the background reader's, and no event waits for a complete standby.
set -eu

log() { echo "$build/logs/connections-$1-$2${LABEL:+-$LABEL}.log"; }

if [ "$1" = --one ]; then
  build=$2 system=$3 size=$4 test=$5
  shift 5
  result=ok begin=$(date +%s) kib=2
  [ "$system" != agents ] || kib=6
  "$build/drover" lab exec --memory $((1024 + size * kib / 1024)) --timeout 15m --module "ip_vs conn_tab_bits=${BITS:-18}" -- \
    "$test" -programs "$build" -timeline -patience 4m -system "$system" -entries "$size" "$@" \
    >"$(log "$system" "$size")" 2>&1 </dev/null || result=FAIL
  echo "$result: $system, $size entries: $(($(date +%s) - begin)) s; $(log "$system" "$size")"
  [ $result = ok ]
  exit
fi

build=$1 systems=$2 sizes=$3 status=0
shift 3
mkdir -p "$build/logs"
for size in $sizes; do
  for system in $systems; do echo "$system $size $*"; done
done | sed 's/ *$//' | sort -s -k 2,2nr | xargs -L 1 -P "${JOBS:-$(nproc)}" "$0" --one "$build" || status=1

for size in $sizes; do
  for system in $systems; do grep '^clients: ' "$(log "$system" "$size")" || true; done
done
echo '| system | event | entries | broken | entries missing | extra moves | served, s | complete, s | CPU, s | peak MiB |'
echo '|---|---|---|---|---|---|---|---|---|---|'
for size in $sizes; do
  for system in $systems; do grep '^| ' "$(log "$system" "$size")" || true; done
done | sort -k 4,4 -k 2,2 -k 6,6n | awk -F ' *[|] *' '
  { print; cpu[$2, $3, $4] = $10; smaller = cpu[$2, $3, $4 / 10] }
  $2 != "keepalived" && smaller && $10 > 15 * smaller { failed = failed "FAIL: " $2 ", " $3 ", " $4 ": over 15 times the CPU time of a tenth\n" }
  END { printf "%s", failed; exit failed != "" }' || status=1
exit $status
