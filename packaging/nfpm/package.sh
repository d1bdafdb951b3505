#!/bin/sh
# package.sh DIR MAN TARGET: build a deb and an rpm of each package in TARGET, with the programs in DIR and the manual pages in MAN. The environment has the
# nfpm command (NFPM), the version (PACKAGE, RELEASE), its date (SOURCE_DATE_EPOCH) and the architecture (ARCH).
set -eu
umask 022 # nfpm copies the modes of the files
cd "$(dirname "$0")/../.."
dir=$1 man=$2 target=$3
root=$dir/root
own=$root/usr/share/doc/drover

# contents deb|rpm PACKAGE: print nfpm's list of the files in a package
contents() {
  echo "contents:"
  [ "$2" != drover ] || find "$root"/etc/* "$root/usr/share/drover" "$root"/usr/lib/systemd/system/drover-*.d "$own" -type d |
    while read -r d; do echo "  - {type: dir, dst: \"${d#"$root"}\"}"; done
  find "$root" ! -type d | LC_ALL=C sort | while read -r f; do
    src=$f dst=${f#"$root"} type=file
    case $dst in
    */drover-lab | */drover-lab.*) package=drover-lab ;;
    *) package=drover ;;
    esac
    [ "$package" = "$2" ] || continue
    case $1:$dst in
    *:/etc/*) type="config|noreplace" ;; # an upgrade keeps edited files
    rpm:*/copyright | rpm:*-LICENSES) type=license ;;
    rpm:/usr/share/doc/* | rpm:/usr/share/man/*) type=doc ;;
    esac
    if [ -L "$f" ]; then src=$(readlink "$f") type=symlink; fi
    echo "  - {type: \"$type\", src: \"$src\", dst: \"$dst\"}"
  done
}

for kind in deb rpm; do
  packaging/stage.sh "$dir" "$man" /usr "$root"
  find "$root/usr/share/man" -type f -exec gzip -9n {} +
  case $kind in
  deb)
    # As conffiles, dpkg would ask every user about their own configuration whenever the text of these files changes. postinstall.sh copies them.
    install -d "$root/usr/share/drover"
    mv "$root"/etc/drover/* "$root/usr/share/drover/"
    packaging/nfpm/changelog.sh deb | gzip -9n >"$own/changelog.Debian.gz"
    install -m 644 packaging/nfpm/copyright "$own/copyright"
    for p in drover drover-lab; do
      install -d "$root/usr/share/lintian/overrides"
      sed "s/^drover:/$p:/" packaging/nfpm/lintian-overrides >"$root/usr/share/lintian/overrides/$p"
    done
    ;;
  rpm) packaging/nfpm/changelog.sh rpm >"$dir/changelog.yaml" ;;
  esac
  ln -s drover "$root/usr/share/doc/drover-lab"
  find "$root" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  for package in drover drover-lab; do
    {
      cat packaging/nfpm/nfpm.yaml "packaging/nfpm/$package.yaml"
      [ $kind = deb ] || echo "changelog: $dir/changelog.yaml"
      contents $kind $package
    } >"$dir/nfpm.yaml"
    $NFPM package --config "$dir/nfpm.yaml" --packager $kind --target "$target/"
  done
done
