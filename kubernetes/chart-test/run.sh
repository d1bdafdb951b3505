#!/bin/bash
# Installs the chart in a cluster with $NODES real kubelets, and tests it from a client outside. "make soak-chart" runs it; see rig.sh.
. "$(dirname "$0")/rig.sh"
HOSTS=$(seq "$NODES")
each() { local n; for n in $HOSTS; do printf "n$n$1 "; done; } # each =4 prints "n1=4 n2=4 ..."
# The lease is long, so that a busy machine does not cause a failover.
RANGE=10.0.0.128/27; ((IPV6)) && RANGE+=,fd00::100/120
VALUES=(-n drover --set "addresses={$RANGE}" --set lease=4s)
install() { helm install drover "$@" --create-namespace "${VALUES[@]}" | grep STATUS; }
rollout() { helm "$@" -n drover >/dev/null && kubectl -n drover rollout status daemonset/drover --timeout "$((3 * PATIENCE))s" | tail -1; }
upgrade() { rollout upgrade drover "$RIG/../chart" --reuse-values "$@"; }
moved() { local now; now=$(active "$LOCAL"); [ -n "$now" ] && [ "$now" != "$1" ] && echo "from $1 to $now"; }
served() { check "$1" "^$(each =4)$" count "$LOCAL" $((4 * NODES)); }
healthy() { check "$1" '; healthy' eval 'drover status | head -1'; }
settled() { # TITLE NUMBER...
	check "$1" "^$(HOSTS=${*:2} each '=[0-9.]+')$" directors
	check "... with a standby" 'redundant 1' eval "curl -s 10.0.0.1${!#}:9181/metrics | grep ^drover_kubernetes_redundant"
}
WHOLE='^busy:alive=12 idle:alive=12 new=[0-9]+ pause'

start_cluster
kubectl apply -f "$RIG/web.yaml" >/dev/null
# Another host has the highest address, and a Service asks for the next one.
ip address add 10.0.0.159/32 dev br0
kubectl annotate service cluster metallb.io/loadBalancerIPs=10.0.0.158 >/dev/null
once "helm lint" ' 0 chart.s. failed' helm lint "$RIG/../chart"
once "the API server accepts helm template" 'daemonset.apps/drover created' \
	eval 'helm template drover "$RIG/../chart" --set addresses=10.0.0.128/27 | kubectl apply --dry-run=server -f -'
once "helm install of the previous release" 'STATUS: deployed' install "$FORMER/chart"
check "the nodes run pods" "^$(each :ready)$" pods default
check "the directors are ready" "^$(each :ready)$" pods drover
once "... at addresses that nothing uses" '^(n[1-3]=10.0.0.15[5-7] )+$' directors
check "the Services get addresses" '^10[0-9.]+ 10.0.0.158 $' eval 'address local; address cluster'
LOCAL=$(address local) CLUSTER=$(address cluster) DIRECTORS=$(directors)
served "... and are served"
check "... with both policies" '^(n[1-3]=[0-9]+ )+$' count "$CLUSTER" 12
((NODES == 1)) || begin "$CLUSTER"
once "helm upgrade to this release" successfully upgrade --set "image=$IMAGE_NAME"
((NODES == 1)) || result "... and no connection breaks (Cluster)" "$WHOLE"
if ((NODES == 3)); then # TestChartOfFormerRelease and its variants roll back the other sizes, without kubelets
	begin "$CLUSTER"
	once "helm rollback" successfully rollout rollback drover 1
	once "... runs the previous image" '^0 $' eval 'kubectl -n drover get pods -o jsonpath={..image} | grep -cF "$IMAGE_NAME"'
	served "... which serves"
	once "helm upgrade again" successfully upgrade --set "image=$IMAGE_NAME"
	result "... and no connection breaks in either" "$WHOLE"
fi
check "... and idle connections outlast the keepalive" '3h|10800' drover timeouts
served "Local: all nodes serve, also that of the active director"
check "Cluster" '^(n[1-3]=[0-9]+ )+$' count "$CLUSTER" 12
HELD=$LOCAL
if ((IPV6)); then
	HELD=$(address local 1)
	check "Local with IPv6" "^$(each =4)$" count "$HELD" $((4 * NODES))
	check "Cluster with IPv6" '^(n[1-3]=[0-9]+ )+$' count "$(address cluster 1)" 12
fi
healthy "kubectl exec runs drover status"
check "metrics" '^drover_.* drover_kubernetes_ready 1 $' \
	eval 'curl -s 10.0.0.11:9181/director/metrics 10.0.0.11:9181/metrics | grep ^drover_ | sed -n "1p; /kubernetes_ready/p"'
((FAILED == 0)) || verdict

if ((NODES > 1)); then
	begin "$HELD"; was=$(active "$LOCAL")
	kubectl -n drover delete pod "$(pod "$was")" >/dev/null
	check "the active pod is deleted" from moved "$was"
	check "... and replaced" "^$(each :ready)$" pods drover
	result "... and no connection breaks" "$WHOLE"
fi
PODS=$(kubectl -n drover get pods -o name)
once "helm upgrade with a new range" successfully upgrade --set "addresses={$RANGE,10.0.0.200-10.0.0.202}"
once "... restarts no pod" "^$(echo $PODS) $" kubectl -n drover get pods -o name
once "... and no director moves" "^$(echo $DIRECTORS) $" directors
kubectl annotate service local drover-lb.github.io/addresses=10.0.0.201 >/dev/null; LOCAL=10.0.0.201
served "... and the new range is served"

helm uninstall drover -n drover >/dev/null
check "helm uninstall" '^$' pods drover
check "... leaves no Secret" '^$' kubectl -n drover get secrets -o name
check "... leaves no link on the node" '^0 $' node n1 'ip link | grep -c vethdrv'
VALUES+=(--set "addresses={${RANGE/10.0.0.128\/27/10.0.0.192/28}}")
once "a second installation, with another range" 'STATUS: deployed' install "$RIG/../chart" --set "image=$IMAGE_NAME"
served "... serves the address that is in it"
check "... and is ready" "^$(each :ready)$" pods drover

if ((NODES > 1)); then
	((NODES == 3)) || once "nodes keeps the pair" successfully upgrade --set "nodes={n1,n2}"
	new=$((NODES + 1)); add_node $new
	need 600 "^$new $" ready_nodes
	need "$PATIENCE" "^$new $" eval 'pods default | grep -c ready'
	HOSTS=$(seq $new) NODES=$new served "a further node serves" # while it starts, starved nodes fail their checks and would get no connections
	begin "$LOCAL"; was=$(active "$LOCAL")
	ip link set "tap${was#n}" nomaster # a tap that was down once stays dead for the lab's kernel
	check "the active node is unplugged" from moved "$was"
	kubectl delete node "$was" >/dev/null; kubectl delete pods -A --force --field-selector "spec.nodeName=$was" &>/dev/null
	HOSTS=$(seq $new | grep -v "${was#n}")
	((NODES == 3)) || once "helm upgrade names its successor" successfully upgrade --set "nodes={$(printf 'n%s\n' $HOSTS | paste -sd,)}"
	settled "... and is replaced" $HOSTS
	result "... and only its own connections break" \
		"^busy:alive=[0-9]+ busy:broken:$was=[0-9]+ (failed=[0-9]+ )?idle:alive=[0-9]+ idle:broken:$was=[0-9]+ new"
	served "... and the new node serves"
	N=n$new healthy "... and is a director"
fi
if ((NODES == 2)); then
	add_node 4
	need 600 '^3 $' ready_nodes
	begin "$LOCAL"; was=$(active "$LOCAL")
	once "helm upgrade replaces a live node that is active" successfully \
		upgrade --set "nodes={$(printf 'n%s\n' $HOSTS 4 | grep -v "$was" | paste -sd,)}"
	settled "... and the pair has changed" $(printf '%s\n' $HOSTS 4 | grep -v "${was#n}")
	# The remaining director restarts, and listens for a lease before it serves. A router gives up on ARP after 3 s, less than this lease.
	result "... and no connection breaks" "${WHOLE%pause}(unreachable=[1-8] )?pause"
	N=n4 healthy "... and the new node is a director"
fi
verdict
