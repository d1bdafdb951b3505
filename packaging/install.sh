#!/bin/sh
# install.sh STAGE DESTDIR PREFIX: copy the files from packaging/stage.sh to DESTDIR, and record their names for uninstall.sh.
set -eu
stage=$1 dest=$2 prefix=$3
doc=$dest$prefix/share/doc/drover
list=$doc/installed

cd "$stage"
mkdir -p "$dest/etc/drover" "$dest/etc/needrestart/conf.d"
# Replace only unedited configuration files. This needs the starter files of the previous version, which are replaced below.
for f in etc/drover/* etc/needrestart/conf.d/*; do
  if [ ! -e "$dest/$f" ] || cmp -s "$dest/$f" "$doc/packaging/starter/${f##*/}"; then cp "$f" "$dest/$f"; fi
done
# tar replaces running programs, which cannot be overwritten. Existing directories keep their owner and mode.
tar -c --exclude=./etc . | tar -x -C "$dest/" --no-same-owner --no-overwrite-dir --keep-directory-symlink
{
  find . ! -type d | sed 's/^\.//'
  [ ! -e "$list" ] || cat "$list" # an earlier version may have had other files
} | sort -u >"$list.new"
mv "$list.new" "$list"

if [ -z "$dest" ] && [ "$(id -u)" = 0 ] && command -v systemd-sysusers >/dev/null; then
  systemd-sysusers "$prefix/lib/sysusers.d/drover.conf"
  systemd-tmpfiles --create "$prefix/lib/tmpfiles.d/drover.conf"
fi
