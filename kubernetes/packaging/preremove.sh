#!/bin/sh
# dpkg passes "remove", rpm the number of remaining versions. The directors keep the services of the source.
set -e
case "$1" in
remove | 0) ;;
*) exit 0 ;;
esac
command -v systemctl >/dev/null || exit 0
[ ! -d /run/systemd/system ] || systemctl --quiet stop drover-kubernetes 'drover-kubernetes@*'
systemctl --quiet --no-reload disable drover-kubernetes drover-kubernetes@.service
