#!/bin/sh
# stage.sh PROGRAMS MAN PREFIX DIR: create the tree of installed files in DIR. PROGRAMS and MAN are the directories with the programs and manual pages.
# MAN also contains the licenses of the linked modules.
set -eu
cd "$(dirname "$0")/.."
programs=$1 man=$2 prefix=$3 dir=$4
to=$dir$prefix doc=$dir$prefix/share/doc/drover
rm -rf "$dir"

# put MODE TARGET FILE...: install files in a directory
put() {
  mode=$1 target=$2
  shift 2
  install -d "$target"
  install -m "$mode" "$@" "$target/"
}
# own FILE TARGET: install a file, and adapt the paths in it to PREFIX
own() {
  install -d "${2%/*}"
  sed "s|/usr/sbin/|$prefix/sbin/|g; s|/usr/share/doc/|$prefix/share/doc/|g" "$1" >"$2"
  chmod 644 "$2"
}

put 755 "$to/bin" "$programs/drover" "$programs/drover-lab"
put 755 "$to/sbin" "$programs/drover-director" "$programs/drover-speaker" "$programs/drover-realserver" "$programs/drover-distributor" "$programs/drover-ipvsadm"
for f in packaging/*.service packaging/*.socket; do own "$f" "$to/lib/systemd/system/${f##*/}"; done
for type in service mount; do own packaging/drover-drain.conf "$to/lib/systemd/system/$type.d/drover-drain.conf"; done
echo '# Overrides the drop-in for all services: a unit cannot precede itself.' |
  own - "$to/lib/systemd/system/drover-drain.service.d/drover-drain.conf"
own packaging/drover.sysusers "$to/lib/sysusers.d/drover.conf"
own packaging/drover.tmpfiles "$to/lib/tmpfiles.d/drover.conf"
own packaging/drover.modprobe "$to/lib/modprobe.d/+drover.conf"
own packaging/drover.modules "$to/lib/modules-load.d/drover-ipvs.conf" # the doctor's drover.conf in /etc must not hide it
own packaging/drover.needrestart "$dir/etc/needrestart/conf.d/drover.conf"
own packaging/drover.needrestart "$doc/packaging/starter/drover.conf" # install.sh and uninstall.sh detect edits with it
for f in packaging/starter/*; do
  own "$f" "$dir/etc/drover/${f##*/}"
  own "$f" "$doc/$f"
done

for section in 1 5 8; do put 644 "$to/share/man/man$section" "$man"/*."$section"; done
put 644 "$to/share/drover/schema" packaging/schema/*.json
install -D -m 644 cli/completion/scripts/drover.bash "$to/share/bash-completion/completions/drover"
install -D -m 644 cli/completion/scripts/drover.zsh "$to/share/zsh/site-functions/_drover"
install -D -m 644 cli/completion/scripts/drover.fish "$to/share/fish/vendor_completions.d/drover.fish"

# Same layout as in the repository, so that links between pages and to examples work.
install -D -m 644 LICENSE "$doc/copyright"
install -m 644 "$man/THIRD-PARTY-LICENSES" "$doc/"
for f in README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md SECURITY.md docs/*.md docs/reference/*.md docs/openapi/*.json docs/*.png packaging/*.yaml packaging/prometheus/* \
  packaging/fail2ban/* \
  client/example_test.go ipvs/example_test.go $(find examples -name testdata -prune -o -type f ! -name '*.go' -print); do
  install -D -m 644 "$f" "$doc/$f"
done
for f in director realserver distributor; do ln -s "packaging/$f.yaml" "$doc/$f.yaml"; done
