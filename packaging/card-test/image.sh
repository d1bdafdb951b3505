#!/bin/bash
# Usage: image.sh DIR
#
# Writes Debian's kernel to DIR/vmlinuz, and a system that runs from memory to DIR/system.cpio. It needs root.
set -euo pipefail
mkdir -p "$1"
cd "$1"
rm -rf root
packages=busybox-static,kmod,iproute2,bash,ethtool,nginx,nftables,iptables,netbase,linux-image-amd64
unshare --mount mmdebstrap --variant=extract --include=$packages trixie root
mv root/boot/vmlinuz-* vmlinuz
version=$(ls root/usr/lib/modules)
modules=root/usr/lib/modules/$version/kernel
find "$modules/drivers" -regextype egrep -regex '.*/(vmxnet3|e1000e|virtio_net|net_failover|dummy)\.ko.*' -exec mv -t "$modules" {} +
rm -rf "${modules:?}"/{drivers,sound,fs,arch,net/{bluetooth,mac80211,wireless}} root/{boot,usr/share,usr/lib/linux-image*}
find "$modules" -name '*.xz' -exec unxz {} +
depmod -b root "$version"
mkdir -p root/{proc,sys,dev,run,tmp,busybox,var/{lib,log}/nginx}
ln -sfn bash root/usr/bin/sh
echo 'root:x:0:0::/:/bin/sh' >root/etc/passwd
echo 'root:x:0:' >root/etc/group
: >root/etc/resolv.conf
(cd root && find . | cpio -o -H newc --quiet) >system.part
mv system.part system.cpio # last, because it marks the image as complete
rm -rf root
