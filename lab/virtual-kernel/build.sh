#!/bin/bash
# Usage: build.sh DIR
#
# Builds user-mode Linux with a virtual clock from Debian's source, without root, and lays it out in DIR like Debian's package. That takes
# about 12 minutes of CPU time, so the result is cached in the user's cache directory until a file of this directory changes. If the
# build fails, DIR does not exist.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) dir=$(realpath -ms "$1")
package=${KERNEL_SOURCE:-linux-source-7.2}
version=$(cat "$here"/{build.sh,kernel.config,patch/*.patch} <(echo "$package") | sha256sum | cut -c1-16)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/drover/virtual-kernel

fail() {
  echo "cannot build the kernel with a virtual clock: $1" >&2
  exit 1
}

# Only Debian unstable has the source, so apt gets lists of its own.
download() {
  local mirror options
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] || fail "apt has no lists of a Debian mirror: on Debian, run apt-get update"
  mkdir -p lists/partial archives/partial parts
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror sid main" >sources.list
  options=(-qq -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD" -o "Dir::Etc::SourceList=$PWD/sources.list"
    -o "Dir::Etc::SourceParts=$PWD/parts" -o Debug::NoLocking=1 -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)")
  timeout 20m apt-get "${options[@]}" update && timeout 20m apt-get "${options[@]}" download "$package" ||
    fail "Debian unstable does not supply $package; KERNEL_SOURCE selects another package"
  dpkg --fsys-tarfile "$package"_*.deb | tar -xO "./usr/src/$package.tar.xz" | tar -xJ
}

compile() {
  local missing options=(-s ARCH=um "-j$(nproc)")
  patch -s -p1 --fuzz 0 <"$here/patch/time-travel-cost.patch" || fail "the patch in $here/patch does not apply to $package"
  make "${options[@]}" KCONFIG_ALLCONFIG="$here/kernel.config" allnoconfig
  missing=$(grep ^CONFIG "$here/kernel.config" | grep -vxFf .config) && fail "$package does not accept these options: $missing"
  make "${options[@]}" linux modules || fail "$package does not compile"
  make "${options[@]}" INSTALL_MOD_PATH="$PWD/installed" INSTALL_MOD_STRIP=1 modules_install
  mkdir -p root/usr/bin root/usr/lib/uml
  rm -f installed/lib/modules/*/build
  mv installed/lib/modules root/usr/lib/uml/
  strip -o root/usr/bin/linux.uml vmlinux
}

mkdir -p "$cache" "$(dirname "$dir")"
exec 9>"$cache/lock"
flock 9
unset MAKEFLAGS MFLAGS # those of Drover's makefile
if [ ! -d "$cache/$version" ]; then
  rm -rf "$dir"
  for tool in apt-get dpkg xz patch gcc make flex bison bc depmod; do command -v $tool >/dev/null || fail "$tool is not installed"; done
  echo "building the kernel with a virtual clock from $package, which takes several minutes"
  work=$(mktemp -d "$cache/work.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  download
  cd "$package"
  compile
  mv root "$cache/$version"
fi
ln -sfnT "$cache/$version" "$dir"
echo "$dir/usr/bin/linux.uml ($(ls "$dir/usr/lib/uml/modules"))"
