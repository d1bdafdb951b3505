#!/bin/bash
# Usage: run.sh PROGRAMS DIR
#
# Counts the instructions that keepalived and Drover need for a packet, on Debian's kernel in QEMU, without a network and without KVM. The
# result does not depend on the load of this host. PROGRAMS has those of Drover and bench-forwarding. DIR keeps the guest and its output.
# SUBJECTS and PLANS select some of the guests that init describes. It needs root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) programs=$(realpath "$1")
mkdir -p "$2"
cd "$2"

if [ ! -e system.cpio ]; then
  rm -rf root
  unshare --mount mmdebstrap --variant=extract --include=busybox-static,kmod,iproute2,bash,keepalived,linux-image-amd64 trixie root
  version=$(ls root/usr/lib/modules)
  modules=root/usr/lib/modules/$version/kernel
  find "$modules/drivers" -regextype egrep -regex '.*/(veth|tun)\.ko.*' -exec cp -t "$modules" {} +
  mv root/boot/vmlinuz-* vmlinuz
  rm -rf "${modules:?}"/{drivers,sound,fs} root/boot root/usr/share root/usr/lib/linux-image*
  find "$modules" -name '*.xz' -exec unxz {} +
  depmod -b root "$version"
  mkdir -p root/{proc,sys,dev,run,tmp,root,var/lib,busybox,usr/local/bin}
  ln -sfn bash root/usr/bin/sh
  ln -sfn ../run root/var/run
  printf 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n' >root/etc/passwd
  echo '127.0.0.1 localhost' >root/etc/hosts
  : >root/etc/resolv.conf
  (cd root && find . | cpio -o -H newc --quiet) >system.part
  mv system.part system.cpio
  rm -rf root
fi

rm -rf own && mkdir -p own/usr/local/bin
cp "$programs"/{drover,drover-director,drover-realserver,bench-forwarding} own/usr/local/bin/
cp "$here/init" own/
(cd own && find . | cpio -o -H newc --quiet) | cat system.cpio - >initrd

# The CPU has no fast string instructions, because QEMU would count each of their bytes. Mitigations differ between CPUs, so they are off.
guest() {
  local memory=1536
  [ "$2" != sites ] || memory=6144 # the shortcut's table may use a 32nd
  timeout --foreground 1h qemu-system-x86_64 -accel tcg -cpu Westmere -icount shift=0,sleep=off -m $memory -nographic -nic none -no-reboot \
    -kernel vmlinuz -initrd initrd -append "console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable clocksource=tsc -- $1 $2" </dev/null |
    sed -u 's,\r,,' >"$1-$2.log"
  grep -a '^RESULT' "$1-$2.log" || true
  grep -q '^finished' "$1-$2.log" || { tail -n 50 "$1-$2.log"; return 1; }
}
export -f guest
[ -n "${SUBJECTS:-}${PLANS:-}" ] || rm -f ./*.log
for plan in ${PLANS:-sites many plain busy gro}; do
  for subject in ${SUBJECTS:-keepalived drover shortcut}; do echo "$subject $plan"; done
done | xargs -P 2 -L 1 bash -c 'guest "$@"' -
"$programs/bench-forwarding" report ./*.log
