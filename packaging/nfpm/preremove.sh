#!/bin/sh
# Runs before the files are removed. dpkg passes "remove", rpm the number of remaining versions. An upgrade stops no daemon.
set -e
case "$1" in
remove | 0) ;;
*) exit 0 ;;
esac
command -v systemctl >/dev/null || exit 0
units="drover-director drover-realserver drover-distributor"
helpers="drover-drain drover-speaker.socket drover-speaker.service"
if [ -d /run/systemd/system ]; then
  systemctl --quiet stop $units $helpers
  # A failed unit would outlive its file, and keep the system degraded. The command fails for units that are not loaded.
  systemctl reset-failed $units $helpers 2>/dev/null || true
fi
# An agent leaves the filters of spliced connections to its next process.
! ls /sys/fs/bpf/drover_* >/dev/null 2>&1 || drover-realserver --remove-filters >/dev/null || true
systemctl --quiet --no-reload disable $units
