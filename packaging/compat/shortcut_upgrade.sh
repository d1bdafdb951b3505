#!/bin/bash
# Usage, in a lab's kernel: shortcut_upgrade.sh OLD NEW
#
# A standalone director with the shortcut is upgraded from the release in the directory OLD, which is 0.9.0 or later, to NEW, and downgraded
# again. Each process is killed, as by "drover restart". One connection must survive all of that and keep using the shortcut, its counter must
# not fall, and the release must end with the programs with which it began. A filter that the release does not know stays until the
# manual's step for a downgrade removes it.
set -u
. "$(dirname "$0")/hosts.sh"
old=$1 new=$2 w=$(mktemp -d)
cd "$w" || exit

on_director() { ip netns exec d1 "$@"; }
is_serving() { on_director "$1/drover" --director "$w/d1.sock" status -o json | grep -q '"role": *"active"'; }
# packets COMMAND... prints the incoming packets of the service, as an ipvsadm counts them.
packets() { on_director "$@" -Ln --stats --exact | awk '$1 == "TCP" { print $4 }'; }
counts_from() { [ "$(packets "$programs/drover" ipvsadm)" -ge "$1" ]; }
filters() { on_director tc filter show dev eth0 ingress | grep -o 'drover_[a-z]*' | sort | xargs; }
has_filters() { [ "$(filters)" = "$1" ]; }

configure() {
  ip link add switch up type bridge
  add_host client 10.0.0.2
  add_host d1 10.0.0.5
  add_host web 10.0.0.11
  ip netns exec web sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore; echo 2 >/proc/sys/net/ipv4/conf/all/arp_announce'
  ip -n web address add 10.0.0.100/32 dev lo
  ip netns exec web socat TCP-LISTEN:80,fork,reuseaddr PIPE 2>>web.log &
  cat >d1.yaml <<Y
director: {interface: eth0, socket: $w/d1.sock, shortcut: true}
vips: [10.0.0.100]
services: [{name: web, address: 10.0.0.100, port: 80, checks: tcp, real_servers: [10.0.0.11]}]
Y
}

start() {
  programs=$1
  nsenter --net=/run/netns/d1 "$programs/drover-director" --config d1.yaml --data-dir "$w/data" --state-dir "$w/state" >>d1.log 2>&1 &
  director=$!
  await "the director in $programs does not serve" is_serving "$programs"
}

# send sends 200 packets in the connection, each after the reply to the last one.
send() {
  for _ in {1..200}; do
    echo >&4
    read -rt 10 <&5 || fail "the connection has broken under the director in $programs"
  done
  sent=$((sent + 200))
}

# uses_shortcut succeeds if IPVS misses most packets of one call of send.
uses_shortcut() {
  local before
  before=$(($(packets "$programs/drover" ipvsadm) - $(packets ipvsadm)))
  send
  [ $(($(packets "$programs/drover" ipvsadm) - $(packets ipvsadm) - before)) -ge 100 ]
}

replace_with() {
  await "the director in $programs does not use the shortcut" uses_shortcut
  local counted
  counted=$(packets "$programs/drover" ipvsadm)
  kill -9 "$director"
  wait "$director" 2>/dev/null
  send
  start "$1"
  counts_from "$counted" || fail "the counter has fallen from $counted to $(packets "$programs/drover" ipvsadm) packets"
  await "the director in $programs does not use the shortcut" uses_shortcut
  await "the director in $programs counts fewer than the $sent packets" counts_from "$sent"
}

configure
start "$old"
await "the service does not accept connections" ip netns exec client socat -u /dev/null TCP:10.0.0.100:80
mkfifo requests replies
ip netns exec client socat STDIO TCP:10.0.0.100:80 <requests >replies 2>>client.log &
exec 4>requests 5<replies
sent=0
await "the release does not use the shortcut" uses_shortcut
first=$(filters)
replace_with "$new"
replace_with "$old"
await "the release had the filters $first, and now others" has_filters "$first drover_sources drover_sources" # tc prints each name twice
kill -9 "$director"
wait "$director" 2>/dev/null
on_director "$new/drover-director" --remove-filters >>d1.log 2>&1 || fail "the filters cannot be removed"
start "$old"
await "the release had the filters $first, and others after their removal" has_filters "$first"
await "the release does not use the shortcut after the removal of the filters" uses_shortcut
echo "ok: an upgrade and a downgrade with the shortcut, $sent packets in one connection"
