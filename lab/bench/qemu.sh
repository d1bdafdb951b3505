# shellcheck shell=bash
# Guests whose clock counts instructions, for forwarding/run.sh and idle/run.sh. They run Debian's kernel in QEMU, without a network and
# without KVM, so results do not depend on the load of this host. The functions use the working directory.

# Writes vmlinuz and system.cpio, unless they are newer than this file. It needs root.
build_system() {
  [ ! system.cpio -nt "${BASH_SOURCE[0]}" ] || return 0
  rm -rf root
  unshare --mount mmdebstrap --variant=extract --include=busybox-static,kmod,iproute2,bash,keepalived,nftables,linux-image-amd64 trixie root
  local version modules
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
}

# build_initrd INIT PROGRAM...
build_initrd() {
  build_system
  rm -rf own && mkdir -p own/usr/local/bin
  cp "$1" own/init
  cp "${@:2}" own/usr/local/bin/
  (cd own && find . | cpio -o -H newc --quiet) | cat system.cpio - >initrd
}

# boot MIB SUBJECT PLAN passes SUBJECT and PLAN to init, which must end with the line "finished". It keeps the output in SUBJECT-PLAN.log.
# The CPU has no fast string instructions, because QEMU would count each of their bytes. Mitigations differ between CPUs, so they are off.
boot() {
  local log=$2-$3.log
  timeout --foreground 1h qemu-system-x86_64 -accel tcg -cpu Westmere -icount shift=0,sleep=off -m "$1" -nographic -nic none -no-reboot \
    -kernel vmlinuz -initrd initrd -append "console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable clocksource=tsc -- $2 $3" </dev/null |
    sed -u 's,\r,,' >"$log"
  grep -a '^RESULT' "$log" || true
  grep -q '^finished' "$log" || { tail -n 50 "$log"; return 1; }
}

# Boots two guests at a time. Each line of the input has the arguments of boot.
boot_all() {
  export -f boot
  xargs -P 2 -L 1 bash -c 'boot "$@"' -
}
