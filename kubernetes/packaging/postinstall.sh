#!/bin/sh
# Restarts a running drover-kubernetes after an upgrade, which does not affect traffic.
set -e
[ -d /run/systemd/system ] || exit 0
{ systemctl daemon-reload && systemctl try-restart drover-kubernetes 'drover-kubernetes@*'; } ||
  echo "drover-kubernetes: the restart has failed. When this is fixed, run systemctl daemon-reload, and restart its units" >&2
