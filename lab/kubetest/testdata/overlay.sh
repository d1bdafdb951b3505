#!/bin/bash
# overlay.sh DIR runs in user-mode Linux. It starts the nodes k1 to k3, each with kube-proxy, the containers of the chart, and a pod behind
# a VXLAN overlay like flannel's. k1 and k2 have their addresses on a bridge. The kernel lacks IPVS and nftables, and loads no
# module by itself.
set -eu
dir=$1
. "$dir/overlay.env"
export PATH=/run/bin:$PATH GOGC=400 GODEBUG=asyncpreemptoff=1

start_kernel() {
	modprobe -a veth bridge br_netfilter macvlan vxlan dummy nf_conntrack nf_conntrack_netlink iptable_{filter,nat,mangle} \
		ipt_REJECT xt_{comment,conntrack,mark,addrtype,statistic,nat,tcpudp,MASQUERADE} cls_bpf sch_ingress
	for module in $(grep -o '^ip_vs_[a-z_]*' /proc/modules) $(grep -ow '^ip_vs' /proc/modules); do rmmod "$module"; done
	echo >/proc/sys/kernel/modprobe
	sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 # for the switch
	printf '%s\n' "link add switch up type bridge mcast_snooping 0" "link set vec0 master switch up" \
		"address add 10.0.0.4/21 dev switch" | ip -b -
	mkdir -p /run/bin /run/netns
	ln -s /bin/false /run/bin/ip6tables
	for program in iptables{,-save,-restore}; do ln -s /usr/sbin/xtables-legacy-multi "/run/bin/$program"; done
}

start_network() {
	local n=$1 uplink=eth0 peer
	sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1 net.bridge.bridge-nf-call-iptables=1
	if ((n < 3)); then
		uplink=br0
		ip link add br0 address "02:00:00:00:01:0$n" up type bridge mcast_snooping 0
		ip link set eth0 master br0
	fi
	ip -b - <<-END
		link set lo up
		link set eth0 up
		address add 10.0.0.1$n/21 dev $uplink
		route add default via 10.0.0.1
		link add flannel.1 address 02:00:00:00:02:0$n mtu 1450 up type vxlan id 1 local 10.0.0.1$n dev $uplink dstport 8472 nolearning
		address add 10.244.$n.0/32 dev flannel.1
		link add cni0 mtu 1450 up type bridge
		address add 10.244.$n.1/24 dev cni0
		link add vethpod mtu 1450 master cni0 up type veth peer eth0 mtu 1450 netns p$n
	END
	for peer in 1 2 3; do
		((peer != n)) || continue
		ip neigh add "10.244.$peer.0" lladdr "02:00:00:00:02:0$peer" dev flannel.1
		ip route add "10.244.$peer.0/24" via "10.244.$peer.0" dev flannel.1 onlink
		bridge fdb add "02:00:00:00:02:0$peer" dev flannel.1 dst "10.0.0.1$peer"
	done
	printf '%s\n' "link set eth0 up" "address add 10.244.$n.2/24 dev eth0" "route add default via 10.244.$n.1" | ip -n "p$n" -b -
}

start_containers() {
	local n=$1 root=/run/k$1 container
	local account=$root/var/run/secrets/kubernetes.io/serviceaccount
	mkdir -p "$account" "$root"/{etc/drover,run/drover,var/lib/drover,usr/sbin,proc,sys,dev,tmp}
	cp "$dir/token" "$account" && cp "$dir/apiserver.crt" "$account/ca.crt" && cp "$dir"/{values.json,kubernetes.yaml} "$root/etc/drover"
	mount --bind "$IMAGE" "$root/usr/sbin" && mount --bind /dev "$root/dev"
	mount -t proc proc "$root/proc" && mount -t sysfs sys "$root/sys"
	export NODE_NAME=k$n NODE_IPS=10.0.0.1$n KUBERNETES_SERVICE_HOST=10.0.0.1 KUBERNETES_SERVICE_PORT=6443
	for container in director controller; do
		while :; do
			chroot "$root" /usr/sbin/drover-kubernetes --container $container &
			echo $! >"/run/k$n-$container.pid"
			wait $! || sleep 1
		done &>>"$dir/k$n-$container.log" &
	done
}

if [ $# = 2 ]; then
	start_network "$2"
	start_containers "$2"
	POD=p$2 nsenter --net="/run/netns/p$2" socat TCP-LISTEN:80,fork,backlog=64 "EXEC:sh /run/greet,nofork" &
	exec "$KUBE/kube-proxy" --kubeconfig "$dir/kubeconfig" --hostname-override "k$2" --cluster-cidr 10.244.0.0/16 \
		--conntrack-max-per-core 0 --proxy-mode iptables &>>"$dir/k$2-proxy.log"
fi
start_kernel
echo 'echo "$POD<$SOCAT_PEERADDR"; exec cat' >/run/greet
for n in 1 2 3; do
	ip netns add k$n && ip netns add p$n
	ip link add k$n master switch up type veth peer eth0 netns k$n
	nsenter --net=/run/netns/k$n bash "$0" "$dir" $n &
done
socat -t 60 TCP-LISTEN:1000,fork EXEC:sh,nofork,stderr
