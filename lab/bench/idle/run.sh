#!/bin/bash
# Usage: run.sh PROGRAMS DIR
#
# Counts the instructions, wake-ups and memory of the daemons of keepalived and Drover, in QEMU. PROGRAMS has those of Drover and bench-idle.
# DIR keeps the guest and its output. SUBJECTS and PLANS select some of the guests that init describes. It needs root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) programs=$(realpath "$1")
# shellcheck source=lab/bench/qemu.sh
. "$here/../qemu.sh"
mkdir -p "$2"
cd "$2"

build_initrd "$here/init" "$programs"/{drover,drover-director,drover-realserver,bench-idle}
[ -n "${SUBJECTS:-}${PLANS:-}" ] || rm -f ./*.log
for plan in ${PLANS:-large small file}; do
  for subject in ${SUBJECTS:-drover keepalived}; do echo "2048 $subject $plan"; done
done | boot_all
"$programs/bench-idle" report ./*.log
