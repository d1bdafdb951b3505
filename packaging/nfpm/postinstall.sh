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

active_units() {
  for unit in drover-director drover-speaker drover-realserver drover-distributor; do
    if systemctl is-active --quiet $unit; then echo $unit; fi
  done
}

# version_of PID: run the program of a process, but only if root owns it, because an unprivileged daemon can execute a file of its own
version_of() {
  { [ "$(stat -L -c %u /proc/self/fd/3)" = 0 ] && timeout 10 /proc/self/fd/3 --version; } 3<"/proc/$1/exe"
}

# report UNIT...: print the version of each process, whose program the package may have replaced
report() {
  line=
  for unit; do
    state="is not running"
    if systemctl is-active --quiet "$unit"; then
      pid=$(systemctl show --property MainPID --value "$unit") || pid=
      version=$(version_of "${pid:-0}" 2>/dev/null) || version=
      state="runs in version ${version##* }"
      [ -n "$version" ] || state="runs in an unknown version"
    fi
    line="${line:+$line, }$unit $state"
  done
  [ -z "$line" ] || echo "drover: $line" >&2
}

# The reload can time out on a busy host. A failed script would leave the package unconfigured, and stop the upgrade of other packages.
if [ -d /run/systemd/system ] && ! systemctl daemon-reload; then
  echo "drover: systemd has not read the new units. Run: systemctl daemon-reload${before:+ && drover restart}" >&2
  [ -z "$before" ] || { report $(active_units); exit 0; }
fi
if [ -z "$before" ]; then
  for f in /usr/share/drover/*.yaml; do # of the deb; the rpm has them below /etc
    [ ! -e "$f" ] || [ -e "/etc/drover/${f##*/}" ] || cp -p "$f" /etc/drover/
  done
  echo "Drover is installed. Next: drover init, as /usr/share/doc/drover/docs/quick-start.md explains"
  exit 0
fi
[ -d /run/systemd/system ] || exit 0
units=$(active_units)
drover restart || echo "drover: the restart is incomplete. When the error above is fixed, start any stopped daemon, and run: drover restart" >&2
report $units
