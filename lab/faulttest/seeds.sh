#!/bin/sh
# Usage: seeds.sh BUILD MODES FIRST COUNT [FLAG...]
#
# Runs COUNT seeds of BUILD/faulttest in each of MODES, each in a kernel of its own, and JOBS at a time. The default is one for each CPU,
# because a guest is bound to one and keeps it busy. Prints one line for each seed, and keeps its output in BUILD/logs, with LABEL in its name.
# BITS is conn_tab_bits; the default is that of the packages.
set -eu

if [ "$1" = --one ]; then
  build=$2 mode=$3 seed=$4
  shift 4
  log=$build/logs/faults-$mode-$seed${LABEL:+-$LABEL}.log result=ok begin=$(date +%s)
  "$build/drover" lab exec --memory 2048 --timeout 61m --module "ip_vs conn_tab_bits=${BITS:-18}" -- \
    "$build/faulttest" -test.v -test.timeout 60m -test.run TestRandomFaults \
    -programs "$build" -mode "$mode" -seed "$seed" "$@" >"$log" 2>&1 </dev/null || result=FAIL
  echo "$result: -mode $mode -seed $seed $*: $(($(date +%s) - begin)) s, $(grep -c 'SETUP REPEATED' "$log") setups repeated; $log"
  [ $result = ok ]
  exit
fi

build=$1 modes=$2 first=$3 count=$4
shift 4
mkdir -p "$build/logs"
for seed in $(seq "$first" $((first + count - 1))); do
  for mode in $modes; do echo "$mode $seed $*"; done
done | sed 's/ *$//' | xargs -L 1 -P "${JOBS:-$(nproc)}" "$0" --one "$build"
