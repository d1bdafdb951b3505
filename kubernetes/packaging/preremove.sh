#!/bin/sh
# dpkg passes "remove", rpm the number of remaining versions. The directors keep the services of the source.
set -e
case "$1" in
remove | 0) ;;
*) exit 0 ;;
esac
command -v systemctl >/dev/null || exit 0
if [ -d /run/systemd/system ]; then
  systemctl --quiet stop drover-kubernetes 'drover-kubernetes@*'
  systemctl reset-failed 'drover-kubernetes*' || true # a failed unit would outlive its file, and keep the system degraded
fi
systemctl --quiet --no-reload disable drover-kubernetes drover-kubernetes@.service
