#!/bin/bash
# Usage: run.sh PROGRAMS DIR
#
# Counts the instructions that keepalived and Drover need for a packet, in QEMU. PROGRAMS has those of Drover and bench-forwarding. DIR keeps
# the guest and its output. SUBJECTS and PLANS select some of the guests that init describes. It needs root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) programs=$(realpath "$1")
# shellcheck source=lab/bench/qemu.sh
. "$here/../qemu.sh"
mkdir -p "$2"
cd "$2"

build_initrd "$here/init" "$programs"/{drover,drover-director,drover-realserver,bench-forwarding}
[ -n "${SUBJECTS:-}${PLANS:-}" ] || rm -f ./*.log
for plan in ${PLANS:-sites many plain busy gro bans}; do
  memory=1536
  [ "$plan" != sites ] || memory=6144 # the shortcut's table may use a 32nd
  for subject in ${SUBJECTS:-keepalived drover shortcut}; do echo "$memory $subject $plan"; done
done | boot_all
"$programs/bench-forwarding" report ./*.log
