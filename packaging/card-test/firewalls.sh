#!/bin/bash
# Usage: firewalls.sh DIR
#
# Runs Debian's ufw and firewalld in namespaces of their own, and writes their rules for the site to DIR. It needs root, and nftables in
# this host's kernel.
set -euo pipefail
mkdir -p "$1"
cd "$1"
rm -rf root
unshare --mount mmdebstrap --variant=extract --include=ufw,firewalld,nftables,dbus-daemon,dash,coreutils,grep,sed,netbase trixie root
for tool in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "root/usr/sbin/$tool"; done
cp root/usr/share/ufw/iptables/*.rules root/usr/share/ufw/ufw.conf root/etc/ufw/
echo 'root:x:0:0::/:/bin/sh' >root/etc/passwd
echo 'root:x:0:' >root/etc/group
mkdir -p root/{proc,dev,run/dbus,tmp,var/log}
cat >root/tmp/bus.conf <<'END'
<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>
END

# isolated COMMANDS: all processes end with them
isolated() {
  unshare --net --mount --pid --fork --kill-child sh -ec 'mount -t proc none root/proc; mount --rbind /dev root/dev
    PATH=/usr/sbin:/usr/bin exec "$(command -v chroot)" root sh -ec "$0"' "$1"
}

# An empty IPT_SYSCTL keeps ufw from changing settings of the kernel.
sed -i 's/^IPT_SYSCTL=.*/IPT_SYSCTL=/' root/etc/default/ufw
isolated 'ufw limit 22/tcp; ufw allow 80,443,7946/tcp; ufw allow 7946,8848/udp; ufw --force enable
  iptables-save >/tmp/ufw.rules; ip6tables-save >/tmp/ufw6.rules'
isolated 'firewall-offline-cmd --add-port=80/tcp --add-port=443/tcp --add-port=7946/tcp --add-port=7946/udp --add-port=8848/udp
  dbus-daemon --config-file /tmp/bus.conf --fork
  firewalld --nofork --nopid &
  for _ in $(seq 300); do ! firewall-cmd --state 2>/dev/null || break; sleep 1; done
  nft list table inet firewalld >/tmp/firewalld.nft'
sed '/flags.*owner/d' root/tmp/firewalld.nft >firewalld.nft # the table would end with nft
mv root/tmp/ufw{,6}.rules .
rm -rf root
