#!/bin/sh
# Replaces a pair of keepalived with the commands that drover init prints, disconnects each voter in turn, adds a server, and goes back.
# $3 is keepalived.conf, $4 has options for drover init, and $5 the URLs of the site.
. "$2/machines.sh"
cp "$3" $WORK/keepalived.conf
urls=$5 director=5 servers="11 12"

served() { for url in $urls; do eventually serves "$url" $servers; done; echo "$(date +%T) served: $1"; }
uses() { grep -q "$1" $WORK/keepalived.conf; }
route_replies() { if uses NAT; then on "$1" ip route add 192.0.2.1 via 10.0.0.254; fi; }

# play runs the commands in a file on the first director.
play() {
	while read -r command <&3; do
		case $command in
		"drover promote "*) eventually on 5 "$command" ;;
		"cp "* | "scp "* | "ssh "* | "systemctl "* | "ip "* | "drover "*) on 5 "$command" ;;
		esac
	done 3<"$1"
}

ip address add fd00::1/64 dev lan nodad
for n in 5 6 7 11 12; do
	machine $n
	on $n "ip address add fd00::$n/64 dev eth0 nodad"
done
if uses NAT; then # the client must be outside of the servers' network
	ip address add 192.0.2.1/32 dev lan
	ip route add 10.0.0.100 dev lan src 192.0.2.1
fi
for n in $servers; do
	route_replies $n
	uses NAT || on $n 'sysctl -q net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
		for vip in 10.0.0.100 10.0.0.101 fd00::100; do ip address add $vip dev lo; done'
done
for n in 5 6; do
	ip link add "uplink$n" up type veth peer name eth1 netns "$(cat $WORK/10.0.0.$n/pid)"
	on $n 'ip link set eth1 up; ip route add 192.0.2.1 via 10.0.0.1
		sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
		systemctl disable --now nginx; systemctl enable --now keepalived'
done
served "by keepalived"

on 5 "drover import keepalived -i 10.0.0.5 $WORK/keepalived.conf >site.yaml
	drover init --from site.yaml --directors 10.0.0.5,10.0.0.6 $4 >$WORK/printed
	sed -i 's/^  voters:/  lease: 3s\n&/' drover-cluster/*/*r.yaml" # for a busy machine
sed '/^# ----/,$d' $WORK/printed >$WORK/takeover
if uses use_vmac; then sed -i '/^drover apply/i ip link delete vrrp.51' $WORK/takeover; fi # as the warning of drover init says
sed '1,/^# ----/d' $WORK/printed >$WORK/back
start_client "${urls%% *}" # a VIP of the first host
play $WORK/takeover
served "after the takeover"
stop_client
eventually on 5 'drover status >status; ! grep static status'

for n in 5 6 $(sed -n 's/.*address: 10.0.0.\(.*\), director: false.*/\1/p' $WORK/10.0.0.5/etc/drover/director.yaml); do
	eventually on 5 drover status --check
	ip link set "m$n" down
	sleep 4 # longer than the lease, which would hide a missing vote
	[ "$n" != 11 ] || servers=12
	served "without 10.0.0.$n"
	ip link set "m$n" up
	servers="11 12"
done

if uses track_interface; then
	eventually on 5 drover promote director1
	ip link set uplink5 down
	eventually on 6 'ip address show | grep 10.0.0.100/'
	eventually on 5 '[ "$(ip -4 -o address show dev eth0 | wc -l)" = 1 ]'
	served "without an uplink"
	ip link set uplink5 up
fi

if ! uses fd00; then
	eventually on 5 drover status --check
	machine 14
	route_replies 14
	on 5 drover init --add --servers 10.0.0.14 >$WORK/add
	play $WORK/add
	servers="11 12 14"
	served "with a new server"
	servers="11 12"
fi

play $WORK/back
served "by keepalived again"
ip link set m5 down
served "by its standby"
