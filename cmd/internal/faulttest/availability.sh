#!/bin/sh
# Usage: availability.sh BUILD TEST [FLAG...]
#
# Runs the same events and clients with Drover, with Drover and "without_majority: keep", and with keepalived, each in a kernel of its
# own. Prints a table with these three values in each cell, and keeps each trial and its timeline in BUILD/logs. Fails if Drover with the
# key is down for longer than events_bench_test.go allows.
set -eu
build=$1 status=0 jobs=
shift
mkdir -p "$build/logs"
log=$build/logs/availability
for system in default keep keepalived; do
  "$build/drover" lab exec --memory 1536 --timeout 90m -- "$@" -programs "$build" -timeline -system $system \
    >"$log-$system.log" 2>&1 </dev/null &
  jobs="$jobs $!"
done
for job in $jobs; do wait "$job" || status=1; done

echo '| event | site | outage, s | failed clients | broken connections | two holders, s |'
echo '|---|---|---|---|---|---|'
awk -F '|' '
  /--- FAIL/ { failed = failed FILENAME ":" $0 "\n" }
  $1 != "row" { next }
  { for (i = 5; i <= 8; i++) cell[$3, i] = cell[$3, i] ($2 == "default" ? "" : ", ") $i }
  $2 == "keep" { outage[$3] = $5 }
  $2 == "keepalived" {
    print "| " $3 " | " $4 " | " cell[$3, 5] " | " cell[$3, 6] " | " cell[$3, 7] " | " cell[$3, 8] " |"
    if (outage[$3] > $5 + $9) failed = failed "FAIL: " $3 ": over " $9 " s more than with keepalived\n"
  }
  END { printf "%s", failed; exit failed != "" || !length(outage) }' "$log-default.log" "$log-keep.log" "$log-keepalived.log" || status=1
exit $status
