#!/bin/bash
# Tests what needs the kernel and the boot of a distribution. B is the directory of the programs, IMAGE that from image.sh, DEB the package,
# and FORMER_DEB the package to upgrade from. The machine runs director1 and web1 of the quick start.
set -eEu
here=$(dirname "$(realpath "$0")")
. "$here/rig.sh"
. "$here/steps.sh"
PATH=$B:$PATH
cd "$RIG"
trap 'say "failed in ${FUNCNAME[*]:-}: $BASH_COMMAND"' ERR
trap '[ $? = 0 ] || keep_logs' EXIT

network
tcpdump -Z root -leni router 'host 192.0.2.2 and tcp[tcpflags] & (tcp-rst|tcp-fin) != 0' >ends.log 2>&1 &
boot
say "the quick start with the former package, on Linux $(vm uname -r)"
quick_start
open_clients 10.0.0.100
step "an upgrade of the active director and a pool member" upgrade
step "a role hook in a home directory" role_hook
step "a restart of systemd-networkd" vm systemctl restart systemd-networkd
step "a failover from the paused machine, which does not contest its successor" pause
step "a failover to the machine" unplug_director2
step "a reboot of the active director and pool member" reboot_director
step "direct return from the machine" direct_server
step "direct return through the machine" direct_distributor
step "a reboot of the distributor" reboot_distributor
close_clients

say "a standalone director with source NAT, on a VLAN of a bond that ifupdown creates after its start"
standalone
open_clients 10.0.5.100
step "the bond loses its active link" lose_link
step "the bond gets another MAC address" vm ip link set bond0 address 52:54:00:00:01:99
step "ifupdown recreates the bond and the VLAN" vm 'ifdown bond0.5 bond0; ifup bond0 bond0.5'
step "NetworkManager recreates them" network_manager
step "NetworkManager reapplies its addresses, and restarts" vm 'nmcli device reapply bond0.5; systemctl restart NetworkManager'
step "NetworkManager deactivates and activates the VLAN" vm 'nmcli connection down vlan; nmcli connection up vlan'
close_clients
say "done"
