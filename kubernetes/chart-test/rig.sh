# A Kubernetes cluster whose nodes really run pods. Source this file from a script that runs as root.
#   $B           directory with drover and drover-lab (default build)
#   $KUBE        directory with etcd, kube-apiserver, kube-controller-manager, kube-scheduler, kubelet, kube-proxy, kubectl and helm
#   $DROVER_UML  the lab's kernel. It must have NAT for IPv4: 6.1 does, Debian's 7.x does not
#   in $PATH     from Debian: containerd, crun, busybox-static, iptables, socat, jq, curl, openssl, iputils-ping, python3
#   $CNI         directory of Debian's containernetworking-plugins (default /usr/lib/cni)
#   $IMAGE       the archive of "make image"
#   $FORMER      directory with that archive and the chart of the previous release
#   $NODES       1 to 3 (default 3); $KEEP=DIR keeps the logs there
#   $IPV6        1 for a dual-stack cluster, at fd00::/64
#
#   client 198.51.100.2 -- router and control plane 10.0.0.1 -- bridge -- one tap and one user-mode Linux for each node, 10.0.0.11 and up
# The rig has its own network, mounts and processes, and no route to the outside. They end with it.
set -u
if [ -z "${W:-}" ]; then
	W=$(mktemp -d); trap '[ -z "${KEEP:-}" ] || cp -r "$W"/*.log "$W"/n[0-9] "$KEEP"; rm -rf "$W"' EXIT
	W=$W timeout --foreground -k 1 -s KILL "${LIMIT:-1800}" unshare --net --mount-proc --pid --kill-child bash "$0" "$@"
	status=$?; ((status == 137)) && echo "FAIL: not finished after ${LIMIT:-1800} s"
	exit $status
fi
RIG=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd) B=$(realpath "${B:-build}") KUBE=$(realpath "${KUBE:?}") NODES=${NODES:-3} IPV6=${IPV6:-0} FAILED=0
PATIENCE=${PATIENCE:-180} IMAGE_NAME=$(tar -xOf "${IMAGE:?}" index.json | jq -r '.manifests[0].annotations["io.containerd.image.name"]')
PATH=$PATH:/usr/sbin:/sbin:$KUBE PYTHON=$(python3 -c 'import sys; print(sys.executable)')
export KUBECONFIG=$W/kubeconfig KUBECACHEDIR=$W/cache HELM_{CACHE,CONFIG,DATA}_HOME=$W/helm NO_PROXY='*' no_proxy='*'
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
mount -t tmpfs rig /run; mkdir /run/netns; [ ! -d /var/lib/drover ] || mount -t tmpfs rig /var/lib/drover

on() { ip netns exec "$@"; }
node() { echo "${*:2}" | socat -t 60 - "TCP:10.0.0.1${1#n}:1000"; } # node n1 COMMAND
api() { curl -sS --cacert "$W/apiserver.crt" -m 10 -H "Authorization: Bearer $TOKEN" "https://10.0.0.1:6443$1"; }
say() { printf '     %3ds %s\n' $SECONDS "$*"; }
# await SECONDS PATTERN COMMAND... repeats a command until its output, on one line, matches. The output is left in $OUT.
await() {
	local end=$((SECONDS + $1))
	until OUT=$("${@:3}" 2>&1 | tr '\n' ' '); [[ $OUT =~ $2 ]]; do ((SECONDS < end)) || return 1; sleep 1; done
}
need() { await "$@" || { echo "FAIL: the rig did not start: ${*:3}: $OUT"; exit 2; }; }
# check TITLE PATTERN COMMAND... is await with a line in the report.
check() {
	local verdict=ok
	await "${WAIT:-$PATIENCE}" "${@:2}" || verdict=FAIL FAILED=$((FAILED + 1))
	printf '%-4s %3ds %s: %s\n' $verdict $SECONDS "$1" "${OUT:0:230}"
}
once() { WAIT=0 check "$@"; }
# save_logs appends the logs of the chart's pods to those that $KEEP gets.
save_logs() {
	[ -z "${KEEP:-}" ] || timeout 30 kubectl -n drover logs -l app.kubernetes.io/name=drover --all-containers --prefix --tail 500 \
		--ignore-errors &>>"$W/pods.log"
}
verdict() { save_logs; if ((FAILED)); then echo "FAIL: $FAILED checks"; exit 1; fi; echo PASS; }

start_network() {
	ip netns add client
	ip -b - <<-E2
		link set lo up
		link add br0 address 02:00:00:00:00:01 up type bridge mcast_snooping 0
		address add 10.0.0.1/24 dev br0
		address add fd00::1/64 dev br0 nodad
		link add to-client up type veth peer eth0 netns client
		address add 2001:db8::1/64 dev to-client nodad
		address add 198.51.100.1/24 dev to-client
	E2
	printf '%s\n' "link set eth0 up" "address add 198.51.100.2/24 dev eth0" "route add default via 198.51.100.1" \
		"address add 2001:db8::2/64 dev eth0 nodad" "route add default via 2001:db8::1" | ip -n client -b -
	sysctl -qew net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.bridge.bridge-nf-call-ip{,6}tables=0
}

start_api() {
	local ranges=10.96.0.0/16; ((IPV6)) && ranges+=,fd96::/112
	kube-apiserver --etcd-servers http://127.0.0.1:2379 --feature-gates WatchList=false --cert-dir "$W" --token-auth-file "$W/tokens" --allow-privileged \
		--service-account-key-file "$W/accounts.key" --service-account-signing-key-file "$W/accounts.key" --service-account-issuer https://rig.test \
		--authorization-mode RBAC --advertise-address 10.0.0.1 --service-cluster-ip-range $ranges --kubelet-preferred-address-types InternalIP &>>"$W/api.log" &
	API_PID=$!; disown
}
start_control_plane() {
	TOKEN=$(openssl rand -hex 16); echo "$TOKEN,admin,1,system:masters" >"$W/tokens"
	openssl ecparam -name prime256v1 -genkey -noout -out "$W/accounts.key"
	openssl req -x509 -key "$W/accounts.key" -subj /CN=kubelet -out "$W/kubelet.crt"
	cat >"$W/kubeconfig" <<-E2
		{"apiVersion": "v1", "kind": "Config", "current-context": "rig", "contexts": [{"name": "rig", "context": {"cluster": "rig", "user": "rig"}}],
		"clusters": [{"name": "rig", "cluster": {"server": "https://10.0.0.1:6443", "certificate-authority": "$W/apiserver.crt"}}],
		"users": [{"name": "rig", "user": {"token": "$TOKEN"}}]}
	E2
	chmod 600 "$W/kubeconfig"
	etcd --data-dir "$W/etcd" --unsafe-no-fsync &>"$W/etcd.log" &
	start_api; need 120 '^ok$' api /readyz
	kube-controller-manager --kubeconfig "$W/kubeconfig" --leader-elect=false --secure-port 0 --root-ca-file "$W/apiserver.crt" \
		--service-account-private-key-file "$W/accounts.key" --flex-volume-plugin-dir "$W/flex" &>"$W/manager.log" &
	kube-scheduler --kubeconfig "$W/kubeconfig" --leader-elect=false --secure-port 0 &>"$W/scheduler.log" &
}

make_images() {
	"$PYTHON" "$RIG/image.py" "$W/busybox.oci.tar" "$(command -v busybox)"
	cp "$IMAGE" "$W/drover.oci.tar"; cp "$FORMER"/*.oci.tar "$W/former.oci.tar"
}

start_nodes() {
	local n TOOLS=$(dirname "$(command -v containerd)") CNI=${CNI:-/usr/lib/cni} RUNTIME=$(command -v "${RUNTIME:-crun}")
	declare -p W IPV6 KUBE TOOLS CNI RUNTIME >"$W/env"
	for n in $(seq "$NODES"); do add_node "$n"; done
}
add_node() { # Each kernel needs a share of its own, because the lab passes the command through it.
	ip tuntap add "tap$1" mode tap; ip link set "tap$1" master br0 up
	mkdir -p "$W/n$1"
	TMPDIR=$W "$B/drover" lab exec --memory 1536 --timeout 2h --tap tap$1 --share "$W/n$1" -- bash "$RIG/node.sh" $1 "$W" &>"$W/n$1/kernel.log" </dev/null &
}
ready_nodes() { api /api/v1/nodes | jq '[.items[] | select(.spec.taints | not) | .status.conditions[] | select(.type == "Ready" and .status == "True")] | length'; }
# pods NAMESPACE prints NODE:ready, NODE:starting or NODE:ending for each pod.
pods() {
	api "/api/v1/namespaces/$1/pods" | jq -r '[.items[] | "\(.spec.nodeName):" + if .metadata.deletionTimestamp then "ending"
		elif any(.status.conditions[]?; .type == "Ready" and .status == "True") then "ready" else "starting" end] | sort[]'
}
start_cluster() { start_network; make_images; start_control_plane; start_nodes; need 300 "^$NODES $" ready_nodes; say "$NODES nodes are ready"; }

count() { on client "$PYTHON" -S "$RIG/client.py" count "$@"; }
begin() {
	on client "$PYTHON" -S "$RIG/client.py" hold "$1" "$W/hold" >"$W/held" 2>&1 & HOLD=$!
	await 60 'hold ' ls "$W" || { echo "FAIL: the client has not connected to $1: $(<"$W/held")"; save_logs; exit 1; }
	sleep 4 # connections are synchronised within 3 s
}
result() { rm -f "$W/hold"; wait $HOLD; once "$1" "$2" cat "$W/held"; }
address() { api "/api/v1/namespaces/default/services/$1" | jq -r ".status.loadBalancer.ingress[${2:-0}].ip"; } # address SERVICE [INDEX]
pod() { api "/api/v1/namespaces/drover/pods?fieldSelector=spec.nodeName=$1" | jq -r '.items[0].metadata.name'; }
drover() { kubectl -n drover exec "$(pod "${N:-n1}")" -c director -- drover "$@"; }
directors() {
	api /api/v1/namespaces/drover/secrets | jq -r '[.items[].data] | map(.record // empty)[0] // map(.directors // empty)[0] | @base64d | fromjson |
		.members // . | to_entries[] | "\(.key)=\(.value.addresses[0])"'
}
# active prints the node whose director has an address. The last byte of a director's MAC address is that of its own address.
active() {
	ip neigh flush to "$1"; ping -c1 -W2 "$1" >/dev/null
	directors | sed -n "s/=10.0.0.$((0x$(ip -j neigh show "$1" | jq -r '.[0].lladdr[-2:] // "0"')))$//p"
}
