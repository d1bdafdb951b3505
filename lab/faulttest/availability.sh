#!/bin/sh
# Usage: availability.sh BUILD TEST [FLAG...]
#
# Runs the same events and clients with Drover and keepalived, both with their defaults and tuned. Prints a table, and keeps each trial and
# its timeline in BUILD/logs. Fails if Drover is worse than its counterpart by more than events_bench_test.go allows.
#
# If BASELINE names a directory with the programs of another version, it runs those beside Drover's defaults instead, and fails for an
# outage that is longer than chance explains.
#
# As root, floating addresses run in namespaces of this host. All other sites run in lab kernels, two at a time, as each needs a core.
set -eu
build=$1 status=0
shift
mkdir -p "$build/logs"
log=$build/logs/availability
rm -f "$log"-*.log

# measure KERNEL 'SYSTEM...' COMMAND... runs the systems at the same time.
measure() {
  kernel=$1 systems=$2 jobs=
  shift 2
  for system in $systems; do
    programs=$build kind=$system
    [ "$system" != baseline ] || programs=$BASELINE kind=default
    "$@" -programs "$programs" -timeline -kernel "$kernel" -system "$kind" >>"$log-$system.log" 2>&1 </dev/null &
    jobs="$jobs $!"
  done
  for job in $jobs; do wait "$job" || status=1; done
}

defaults='default keepalived' tuned='keep tuned-keepalived' rest=
[ -z "${BASELINE:-}" ] || defaults='default baseline' tuned=
if [ "$(id -u)" = 0 ]; then
  [ -d /etc/drover ] || trap 'rmdir /etc/drover 2>/dev/null || true' EXIT # a mount point
  measure host "$defaults $tuned" unshare --net --mount --pid --kill-child --mount-proc "$@"
  rest=lab
fi
for pair in "$defaults" "$tuned"; do
  measure "$rest" "$pair" "$build/drover" lab exec --memory 1536 --timeout 90m -- "$@"
done

if [ -n "${BASELINE:-}" ]; then
  awk -F '|' '
    BEGIN { print "| event | site | Drover | baseline |\n|---|---|---|---|" }
    /--- FAIL/ { failed = failed FILENAME ":" $0 "\n" }
    $1 == "outage" && FILENAME == ARGV[1] { outage[$2] = $5; error[$2] = $6 }
    $1 == "outage" && FILENAME == ARGV[2] && $2 in outage {
      rows++
      printf "| `%s` | %s | %.2f ± %.2f | %.2f ± %.2f |\n", $3, $4, $5, $6, outage[$2], error[$2]
      chance = 2 * sqrt($6 ^ 2 + error[$2] ^ 2) + 0.05 # the clients are 50 ms apart
      if ($5 - outage[$2] > chance) failed = failed "FAIL: " $3 "@" $4 ": the outage is longer than with the baseline\n"
    }
    END {
      printf "\nEach cell: the mean outage in seconds, and its standard error\n%s", failed
      exit failed != "" || !rows
    }' "$log-baseline.log" "$log-default.log" || status=1
  exit $status
fi

awk -F '|' '
  function judge(n, own, peer,    i) {
    if (value[n, own, 6] > value[n, peer, 6] + value[n, own, 11]) fail(n, own, "the outage is over " value[n, own, 11] " s longer")
    for (i = 7; i <= 9; i++)
      if (value[n, own, 12] == "true" && value[n, own, i] > value[n, peer, i]) fail(n, own, "more moves, hooks or broken connections")
    return cell[n, own] " | " cell[n, peer]
  }
  function fail(n, own, why) { failed = failed "FAIL: " name[n] ", " own ": " why " than with keepalived\n" }
  /--- FAIL/ { failed = failed FILENAME ":" $0 "\n" }
  $1 == "row" {
    name[$3] = "`" $4 "` | " $5
    if ($3 >= rows) rows = $3 + 1
    for (i = 6; i <= NF; i++) value[$3, $2, i] = $i
    cell[$3, $2] = $6 ($10 > 0 ? " (" $10 ")" : "") ($7 + $8 + $9 > 0 ? "; " $7 "/" $8 "/" $9 : "")
  }
  $1 == "anycast" {
    routed[$3] = name[$3] = "`" $4 "` | " $5
    if ($3 >= rows) rows = $3 + 1
    lost[$3, $2] = $6 + $7
    cell[$3, $2] = $6 "/" $7 "/" $8
    by_design[$3] = $9 == "true"
  }
  END {
    print "| event | site | Drover | keepalived | Drover, tuned | keepalived, tuned |\n|---|---|---|---|---|---|"
    for (n = 0; n < rows; n++)
      if (n in name && !(n in routed))
        print "| " name[n] " | " judge(n, "default", "keepalived") " | " judge(n, "keep", "tuned-keepalived") " |"
    printf "\nEach cell: outage in seconds (seconds with two holders); moves/hooks/broken connections\n\n"
    print "| event | site | Drover | keepalived with bird |\n|---|---|---|---|"
    for (n = 0; n < rows; n++) {
      if (!(n in routed)) continue
      print "| " name[n] " | " cell[n, "default"] " | " cell[n, "keepalived"] " |"
      own = lost[n, "default"]; peer = lost[n, "keepalived"] # chance explains two standard deviations of their difference
      if (own - peer > 2 * sqrt(own + peer) && !by_design[n]) fail(n, "default", "more connections fail")
    }
    printf "\nEach cell: new connections that failed/established ones that broke/clients of the backup site\n%s", failed
    exit failed != "" || !rows
  }' "$log"-*.log || status=1
exit $status
