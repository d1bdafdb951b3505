#!/bin/bash
# Usage, in a lab's kernel: stored_cluster.sh OLD NEW
#
# Two directors in mode priority and an agent run the programs in the directory OLD, which are of 0.8.0 or later, and are killed. Without
# a peer to learn from, the director in NEW must then keep the facts in splits.json, and the agent in NEW must bind the remembered VIPs.
set -u
. "$(dirname "$0")/hosts.sh"
old=$1 new=$2 w=$(mktemp -d)
cd "$w" || exit
splits=d1.data/splits.json
declare -A pids

configure() {
  local cluster='key_file: key, mode: priority, voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}]' n
  ip link add switch up type bridge
  add_host d1 10.0.0.5
  add_host d2 10.0.0.6
  add_host web1 10.0.0.11
  "$old/drover" keys generate key >/dev/null
  for n in 1 2; do
    cat >d$n.yaml <<Y
director: {interface: eth0, socket: $w/d$n.sock}
cluster: {name: d$n, priority: ${n}00, $cluster}
vips: [10.0.0.100, "fd00::100"]
services:
  - {name: web, address: 10.0.0.100, port: 80, pool: web}
  - {name: web6, address: "fd00::100", port: 80, pool: web}
Y
  done
  echo "{pool: web, cluster: {name: web1, address: 10.0.0.11, $cluster}}" >web1.yaml
}

# start HOST PROGRAM runs a daemon as after a reboot: only its data directory remains.
start() {
  local state=(--state-dir "$w/$1.state")
  [[ $2 != *realserver ]] || state=(--state "$w/$1.state/realserver.json")
  rm -rf "$1.state"
  ip netns exec "$1" "$2" --config "$1.yaml" --data-dir "$w/$1.data" "${state[@]}" >"$1.log" 2>&1 &
  pids[$1]=$!
}

crash() { kill -9 "${pids[$1]}"; wait "${pids[$1]}" 2>/dev/null; }
has_vips() { [ "$(ip -n web1 address show dev lo | grep -cE ' (10\.0\.0\.100|fd00::100)/')" = 2 ]; }

store() {
  start d1 "$old/drover-director"
  start d2 "$old/drover-director"
  start web1 "$old/drover-realserver"
  await "the release does not remember the VIPs" jq -e '.vips | length == 2' web1.data/vips-web1.json
  await "d1 does not become active" "$old/drover" --director "$w/d1.sock" promote d1
  await "d2 does not become active" "$old/drover" --director "$w/d1.sock" promote d2
  await "the release does not store its peer" jq -e '.peers.d2 | .macs[0] and .priority == 200 and .announces' $splits
  crash web1
  crash d2
  await "the release does not store its role" jq -e .unleased.default.active $splits
  crash d1
}

# A director without a carrier stays on standby, so it writes the facts that it has read, except that it is no longer active.
check_splits() {
  local want got
  want=$(jq -cS 'del(.unleased.default.active)' $splits)
  ip link set d1 down
  start d1 "$new/drover-director"
  await "the director does not use splits.json" jq -e '.unleased.default.active | not' $splits
  sleep 2 # it may drop a peer in a later write
  got=$(jq -cS . $splits)
  [ "$got" = "$want" ] || fail "splits.json has $got, but should have $want"
}

check_vips() {
  ip netns delete web1
  ip link delete web1 2>/dev/null # the kernel removes a namespace in the background
  add_host web1 10.0.0.11
  start web1 "$new/drover-realserver"
  await "the agent does not bind the remembered VIPs" has_vips
}

configure
store
check_splits
check_vips
echo "ok: splits.json and the remembered VIPs"
