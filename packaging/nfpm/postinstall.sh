#!/bin/sh
# Runs after the files are installed. dpkg passes "configure" and the previous version, if any; rpm passes the number of installed versions.
set -e
case "$1" in
configure) before=$2 ;;
[2-9]*) before=yes ;;
1) before= ;;
*) exit 0 ;;
esac
if command -v systemd-sysusers >/dev/null; then
  systemd-sysusers drover.conf
  systemd-tmpfiles --create drover.conf || true # fails in a chroot without /proc; then systemd does it at boot
fi
# The reload can time out on a busy host. A failed script would leave the package unconfigured, and stop the upgrade of other packages.
if [ -d /run/systemd/system ] && ! systemctl daemon-reload; then
  echo "drover: systemd has not read the new units. Run: systemctl daemon-reload${before:+ && drover restart}" >&2
  [ -z "$before" ] || exit 0
fi
if [ -z "$before" ]; then
  for f in /usr/share/drover/*.yaml; do # of the deb; the rpm has them below /etc
    [ ! -e "$f" ] || [ -e "/etc/drover/${f##*/}" ] || cp -p "$f" /etc/drover/
  done
  echo "Drover is installed. Next: drover init, as /usr/share/doc/drover/docs/quick-start.md explains"
  exit 0
fi
[ -d /run/systemd/system ] || exit 0
drover restart || echo "drover: the previous version continues to run. When this is fixed, run: drover restart" >&2
