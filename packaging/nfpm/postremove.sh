#!/bin/sh
# Runs after the files are removed. dpkg passes "purge" if configuration and state must be removed, too.
set -e
case "$1" in
purge)
  rm -rf /etc/drover /run/drover /var/lib/drover /var/log/drover
  for user in drover-distributor drover-speaker; do
    ! getent passwd $user >/dev/null || userdel $user
  done
  ! getent group drover >/dev/null || groupdel drover
  ;;
remove | [0-9]*) ;; # rpm removes the files of the previous version after an upgrade, too
*) exit 0 ;;
esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true # it can time out on a busy host
