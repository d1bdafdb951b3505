#!/bin/bash
# node.sh N DIR runs in the lab's kernel and makes it the node nN: containerd, kubelet and kube-proxy. rig.sh starts it.
N=$1; . "$2/env"; exec &>>"$W/n$N/node.log"
step() { echo "${SECONDS}s $*"; }
hostname n$N
ip -b - <<-E2
	link set vec0 address 02:00:00:00:00:1$N up
	address add 10.0.0.1$N/24 dev vec0
	route add default via 10.0.0.1
E2
for peer in 1 2 3 4; do ((peer == N)) || ip route add 10.244.$peer.0/24 via 10.0.0.1$peer; done
socat -t 60 TCP-LISTEN:1000,fork EXEC:bash,nofork,stderr &

# The lab's root is a chroot. Make it the real one, or "kubectl exec" and exec probes would land outside of their container.
nsenter --mount=/proc/self/ns/mnt mount -n --move /tmp/root /
mount --make-rshared /
mount -t cgroup2 none /sys/fs/cgroup
# Starting a container is slow in this kernel. That must not take the only CPU from the pods.
echo +cpu >/sys/fs/cgroup/cgroup.subtree_control; mkdir /sys/fs/cgroup/system; echo 10 >/sys/fs/cgroup/system/cpu.weight; echo $$ >/sys/fs/cgroup/system/cgroup.procs
# overlayfs cannot have its upper layer on overlayfs.
for d in /var/lib/{containerd,kubelet,drover,cni} /var/log; do mkdir -p $d; mount -t tmpfs none $d; done
# The kubelet insists on a clock speed, which user-mode Linux does not report.
{ grep . /proc/cpuinfo; printf 'cpu MHz\t\t: 2000.000\nphysical id\t: 0\ncore id\t\t: 0\n\n'; } >/run/cpuinfo; mount --bind /run/cpuinfo /proc/cpuinfo
echo 0000000000000000000000000000000$N >/etc/machine-id
modprobe -a veth bridge br_netfilter macvlan nf_conntrack nf_conntrack_netlink iptable_{filter,nat,mangle} ipt_REJECT \
	xt_{comment,conntrack,mark,addrtype,statistic,nat,tcpudp,MASQUERADE} ip_vs ip_vs_wrr cls_bpf sch_ingress
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1
# This kernel has NAT only for the legacy iptables. Without IPv6, kube-proxy starts half as many programs.
mkdir -p /run/bin /run/cni /run/registries/_default
NODE_IPS=10.0.0.1$N PODS=10.244.0.0/16 RANGES='[{"subnet": "10.244.'$N'.0/24"}]'
if ((IPV6)); then
	modprobe -a ipv6 ip6table_{filter,nat,mangle} ip6t_REJECT
	sysctl -qw net.ipv6.conf.all.forwarding=1
	ip address add fd00::1$N/64 dev vec0 nodad; ip route add default via fd00::1
	for peer in 1 2 3 4; do ((peer == N)) || ip route add fd44:0:0:$peer::/64 via fd00::1$peer; done
	for p in ip6tables{,-save,-restore}; do ln -s /usr/sbin/xtables-legacy-multi /run/bin/$p; done
	NODE_IPS+=,fd00::1$N PODS+=,fd44::/48 RANGES+=', [{"subnet": "fd44:0:0:'$N'::/64"}]'
else
	ln -s /bin/false /run/bin/ip6tables
fi
for p in iptables{,-save,-restore}; do ln -s /usr/sbin/xtables-legacy-multi /run/bin/$p; done
export PATH=/run/bin:$PATH:$TOOLS GOGC=400 GODEBUG=asyncpreemptoff=1

cat >/run/cni/10-pods.conflist <<-E2
	{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
	"ipam": {"type": "host-local", "ranges": [$RANGES]}}]}
E2
# Nothing is ever pulled: all images are imported, and every registry is a closed port on loopback.
echo 'server = "http://127.0.0.1:9"' >/run/registries/_default/hosts.toml
cat >/run/containerd.toml <<-E2
	version = 2
	disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.devmapper"]
	[plugins."io.containerd.grpc.v1.cri"]
	sandbox_image = "localhost/busybox:rig"
	disable_apparmor = true
	disable_hugetlb_controller = true
	stats_collect_period = 600
	registry.config_path = "/run/registries"
	cni = {bin_dir = "$CNI", conf_dir = "/run/cni"}
	[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
	runtime_type = "io.containerd.runc.v2"
	options = {BinaryName = "$RUNTIME"}
E2
cat >/run/kubelet.yaml <<-E2
	apiVersion: kubelet.config.k8s.io/v1beta1
	kind: KubeletConfiguration
	containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
	cgroupDriver: cgroupfs
	cpuCFSQuota: false
	failSwapOn: false
	resolvConf: ""
	makeIPTablesUtilChains: false
	localStorageCapacityIsolation: false
	imageGCHighThresholdPercent: 100
	evictionHard: {memory.available: 10Mi}
	authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
	authorization: {mode: AlwaysAllow}
	tlsCertFile: $W/kubelet.crt
	tlsPrivateKeyFile: $W/accounts.key
E2
step prepared
containerd --config /run/containerd.toml &>"$W/n$N/containerd.log" &
for _ in $(seq 120); do [ -S /run/containerd/containerd.sock ] && break; sleep 0.5; done
for image in "$W"/*.oci.tar; do ctr -n k8s.io images import "$image"; done
step imported
"$KUBE/kubelet" --config /run/kubelet.yaml --kubeconfig "$W/kubeconfig" --node-ip $NODE_IPS --housekeeping-interval 60s &>"$W/n$N/kubelet.log" &
"$KUBE/kube-proxy" --kubeconfig "$W/kubeconfig" -v 2 --proxy-mode iptables --cluster-cidr $PODS --conntrack-max-per-core 0 &>"$W/n$N/proxy.log" &
wait
