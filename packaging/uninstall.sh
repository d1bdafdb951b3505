#!/bin/sh
# uninstall.sh DESTDIR PREFIX: remove the files that packaging/install.sh has installed, except for edited files in /etc.
set -eu
dest=$1 prefix=$2
doc=$dest$prefix/share/doc/drover

if [ ! -e "$doc/installed" ]; then
  echo "uninstall: nothing is installed below $dest$prefix" >&2
  exit 1
fi
if [ -z "$dest" ] && [ -d /run/systemd/system ]; then
  units="drover-director drover-realserver drover-distributor"
  helpers="drover-drain drover-speaker.socket drover-speaker.service"
  for unit in $units; do
    if systemctl is-active --quiet $unit || systemctl is-enabled --quiet $unit 2>/dev/null; then
      echo "uninstall: first: systemctl disable --now $unit" >&2
      exit 1
    fi
  done
  # The daemons' units have started them, and no other unit needs them.
  systemctl --quiet stop $helpers 2>/dev/null || true
  # A failed unit would outlive its file, and keep the system degraded. The command fails for units that are not loaded.
  systemctl reset-failed $units $helpers 2>/dev/null || true
fi

# empty DIR: remove a directory and its parents if they are empty, except for directories of the system
empty() {
  d=$1
  while [ -n "$d" ]; do
    case "$dest:$d" in
    ":$prefix" | ":$prefix/bin" | ":$prefix/sbin" | ":$prefix/lib" | ":$prefix/share" | ":$prefix/share/man" | :/etc) return ;;
    esac
    rmdir "$dest$d" 2>/dev/null || return 0
    d=${d%/*}
  done
}

list=$(cat "$doc/installed")
for f in $list; do # before the starter files for the comparison are removed
  case "$f" in
  /etc/*)
    if cmp -s "$dest$f" "$doc/packaging/starter/${f##*/}"; then
      rm "$dest$f"
    elif [ -e "$dest$f" ]; then
      echo "stays: $dest$f"
    fi
    ;;
  esac
done
echo "$list" | grep -v '^/etc/' | while read -r f; do echo "$dest$f"; done | tr '\n' '\0' | xargs -0 rm -f
rm "$doc/installed"
for d in $(echo "$list" | sed 's|/[^/]*$||' | sort -ru); do empty "$d"; done

if [ -z "$dest" ] && [ "$(id -u)" = 0 ]; then
  for d in /run/drover /var/lib/drover /var/log/drover; do
    rmdir "$d" 2>/dev/null || [ ! -e "$d" ] || echo "stays: $d"
  done
  for user in drover-distributor drover-speaker; do
    ! getent passwd $user >/dev/null || userdel $user
  done
  ! getent group drover >/dev/null || groupdel drover
fi
