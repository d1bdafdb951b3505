#!/bin/bash
# Tests what needs the kernel and the boot of a distribution. B is the directory of the programs, IMAGE that from image.sh, and DEB the package.
set -eu
. "$(dirname "$0")/rig.sh"
PATH=$B:$PATH
cd "$RIG"
trap '[ $? = 0 ] || { tail -n 20 console ./*.log; vm "ip address; journalctl -o cat -n 60"; }' EXIT

holds() { at lb2 ip address | grep -q 10.0.0.200; }
healthy() { at lb2 drover status --check; }
served() { at client curl -fsS --noproxy '*' -m 5 http://10.0.0.100/; }

# with_clients COMMAND...: no connection breaks during a command, and all of them work afterwards
with_clients() {
  local fd fds=() reply
  await 120 served
  for _ in 1 2 3 4 5; do
    exec {fd}<>/dev/tcp/10.0.0.100/7
    fds+=("$fd")
  done
  for step in before after; do
    [ $step = before ] || { "$@"; await 120 served; }
    for fd in "${fds[@]}"; do
      echo $step >&"$fd"
      read -r -t 120 -u "$fd" reply
      [ "$reply" = $step ]
    done
  done
}

network
ip address add 192.0.2.3/24 dev wan # for with_clients
ip route add 10.0.0.0/24 via 192.0.2.1
sysctl -q net.ipv4.conf.all.arp_ignore=1
host lb2 lan 10.0.0.12 10.0.0.1
host web lan 10.0.0.13 10.0.0.1
at web drover lab probe http --listen 0.0.0.0:80 >/dev/null &
at web drover lab probe echo --listen 0.0.0.0:7 >/dev/null &
dpkg-deb -R "$DEB" package # emulation is slow at decompressing and at SSH
dpkg-deb -Znone -b package drover.deb >/dev/null
socat -u OPEN:drover.deb TCP-LISTEN:9000,bind=10.9.0.1 &
say "boot"
boot
say "installation on Linux $(vm uname -r)"
vm 'cat </dev/tcp/10.9.0.1/9000 >/tmp/drover.deb; dpkg -i /tmp/drover.deb >/dev/null'

say "a floating address, with a role hook in a home directory"
at lb2 drover init --floating --vip 10.0.0.200/24 --directors lb1=10.0.0.11,lb2=10.0.0.12 --witness 10.0.0.13 >/dev/null
sed -i 's/^  voters:/  lease: 10s\n&/; s/interface: eth0/&, vip_lifetime: 30s/' drover-cluster/*/*.yaml
sed -i 's|interface: eth0|&, role_hooks: [{name: mark, user: root, active: [/root/touch, /run/active]}]|' drover-cluster/10.0.0.11/director.yaml
at lb2 drover-director --config drover-cluster/10.0.0.12/director.yaml >lb2.log 2>&1 &
at web drover-realserver --config drover-cluster/10.0.0.13/realserver.yaml >witness.log 2>&1 &
(cd drover-cluster/10.0.0.11 && tar c ./*) | vm 'tar xC /etc/drover; cp /usr/bin/touch /root; systemctl enable -q --now drover-director'
await 120 at lb2 drover apply -f drover-cluster/10.0.0.11/site.yaml
await 120 at lb2 drover promote lb1
await 60 vm test -e /run/active

say "a resumed machine does not contest its successor"
sleep 6 # for the burst of announcements
monitor stop
await 120 holds
tcpdump --immediate-mode -Z root -lni tap0 -Q in 'arp[14:4] = 0x0a0000c8 and arp[24:4] = 0x0a0000c8' >announcements 2>tcpdump.log &
await 30 grep -q listening tcpdump.log
monitor cont
await 120 vm '! ip address | grep -q 10.0.0.200'
kill $!
wait $! || true
if grep ARP announcements; then exit 1; fi
holds

say "a reboot hands the address over, and keeps the settings of IPVS"
await 120 healthy
await 120 at lb2 drover promote lb1
id=$(vm cat /proc/sys/kernel/random/boot_id)
vm 'echo "net.ipv4.vs.conntrack = 1" >/etc/sysctl.d/90-site.conf; systemctl --no-block reboot'
await 120 holds
await 1200 vm "! grep -q $id /proc/sys/kernel/random/boot_id && systemctl is-active drover-director"
vm 'journalctl -b -1 -o cat -u drover-director' | grep 'standby for 10.0.0.200' | tail -n 1 | grep -E 'hand over|step-down'
[ "$(vm sysctl -n net.ipv4.vs.conntrack)" = 1 ]
await 120 healthy

say "source NAT on a bond of ifupdown, which loses its active link, and is recreated"
vm 'systemctl stop drover-director; rm -r /var/lib/drover/* /etc/systemd/network/50-lan1.network; networkctl reload
  ip address flush eth0; cat >/etc/network/interfaces; ifup bond0' <<'END'
iface bond0 inet static
  address 10.0.0.11/24
  gateway 10.0.0.1
  pre-up ip link add bond0 type bond mode active-backup miimon 100 primary eth0
  pre-up for port in eth0 eth2; do ip link set $port down; ip link set $port master bond0; done
  post-down ip link del bond0
END
vm 'nft "table ip nat { chain post { type nat hook postrouting priority 100; ct original ip daddr 10.0.0.100 snat to 10.0.0.101; }; }"
  cat >/etc/drover/director.yaml; systemctl start drover-director' <<'END'
director: {interface: bond0, vip_lifetime: 60s}
vips: [10.0.0.100, 10.0.0.101]
services:
  - {name: web, address: 10.0.0.100, port: 80, forwarding: masquerade, real_servers: [10.0.0.13]}
  - {name: echo, address: 10.0.0.100, port: 7, forwarding: masquerade, real_servers: [10.0.0.13]}
END
lose_link() {
  vm grep -qx eth0 /sys/class/net/bond0/bonding/active_slave
  monitor set_link eth0 off
  await 60 vm grep -qx eth2 /sys/class/net/bond0/bonding/active_slave
}
with_clients lose_link
with_clients vm 'ifdown bond0; ifup bond0'

say "NetworkManager recreates the bond, and reapplies its addresses"
vm 'printf "[main]\nplugins=keyfile\nno-auto-default=*\n[keyfile]\nunmanaged-devices=interface-name:eth1\n" >/etc/NetworkManager/NetworkManager.conf'
with_clients vm 'ifdown bond0; systemctl start NetworkManager
  nmcli connection add type bond ifname bond0 mode active-backup ip4 10.0.0.11/24 gw4 10.0.0.1 ipv6.method disabled
  nmcli connection add type ethernet ifname eth2 master bond0'
with_clients vm 'nmcli device reapply bond0; systemctl restart NetworkManager'
say "done"
