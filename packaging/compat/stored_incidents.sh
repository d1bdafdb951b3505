#!/bin/bash
# Usage, in a lab's kernel: stored_incidents.sh OLD NEW
#
# A director in the directory OLD, which is of 0.9.0 or later, forwards a connection through the shortcut, pages for a failed server, and is
# killed. The one in NEW must keep the shortcut's counters, and end the incident of incidents.json with its key when the server returns.
# From 0.10.0 on, it must also keep the whole file, with the beginning of planned work, and the release must read it again afterwards.
set -u
. "$(dirname "$0")/hosts.sh"
old=$1 new=$2 w=$(mktemp -d)
cd "$w" || exit

serve() { ip netns exec "$1" socat TCP-LISTEN:80,fork,reuseaddr PIPE 2>>"$1.log" & }
on_director() { ip netns exec d1 "$@"; }
keys() { jq -r "select(.state == \"$1\") | .key" pages | sort -u; }
has_key() { [ -n "$(keys "$1")" ]; }
is_serving() { on_director "$1/drover" --director "$w/d1.sock" status -o json | grep -q '"role": *"active"'; }
# packets COMMAND... prints the incoming packets of the service, as an ipvsadm counts them.
packets() { on_director "$@" -Ln --stats --exact | awk '$1 == "TCP" { print $4 }'; }
counts_from() { [ "$(packets "$new/drover" ipvsadm)" -ge "$1" ]; }
# Since 0.10.0, the file also has the message of an incident, its recipients, ended incidents and planned work.
has_revisions() { jq -e '.[0].revision' data/incidents.json >/dev/null; }
# stored FILTER prints a part of the file, or fails if that is missing.
# stored omits the fields that 0.11 adds to each incident, and that earlier releases drop.
stored() { jq -ecS "del(.[].receipts, .[].problems[]?.finding) | $1" data/incidents.json; }
# A director skips a write that changes nothing, so crash appends a newline, which the next director drops when it writes what it has read.
crash() { kill -9 "$director"; wait "$director" 2>/dev/null; echo >>data/incidents.json; }
is_rewritten() { [ "$(wc -l <data/incidents.json)" = 0 ]; }

configure() {
  ip link add switch up type bridge
  add_host client 10.0.0.2
  add_host d1 10.0.0.5
  for n in 1 2; do
    add_host web$n 10.0.0.1$n
    ip netns exec web$n sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore; echo 2 >/proc/sys/net/ipv4/conf/all/arp_announce'
    ip -n web$n address add 10.0.0.100/32 dev lo
  done
  cat >d1.yaml <<Y
director:
  interface: eth0
  socket: $w/d1.sock
  shortcut: true
  notify: [{events: [incident], user: root, script: [/bin/sh, -c, "cat >>$w/pages"]}]
vips: [10.0.0.100]
services: [{name: web, address: 10.0.0.100, port: 80, checks: tcp, real_servers: [10.0.0.11, 10.0.0.12]}]
Y
}

start() {
  nsenter --net=/run/netns/d1 "$1/drover-director" --config d1.yaml --data-dir "$w/data" --state-dir "$w/state" >d1.log 2>&1 &
  director=$!
  await "the director in $1 does not serve" is_serving "$1"
}

# send sends 500 packets in one connection.
send() {
  ip netns exec client bash -ec 'exec 3<>/dev/tcp/10.0.0.100/80; for _ in {1..500}; do echo >&3; read -rt 10 <&3; done' ||
    fail "the connection is not forwarded"
}

# replace_with PROGRAMS fails unless that director keeps the ended incident and the planned work, and repeats no message.
replace_with() {
  local before messages
  before=$(stored .) messages=$(wc -l <pages)
  crash
  start "$1"
  await "the director in $1 does not write incidents.json" is_rewritten
  sleep 2 # it may drop something in a later write
  [ "$(stored .)" = "$before" ] || fail "the director in $1 has changed $before to $(stored .)"
  [ "$(wc -l <pages)" = "$messages" ] || fail "the director in $1 has repeated a message: $(cat pages)"
}

check_planned_work() {
  await "the end of the incident is not stored" stored '.[0] | .ended and .delivered'
  replace_with "$old"
  on_director "$old/drover" --director "$w/d1.sock" server drain web 10.0.0.12 >/dev/null || fail "the release rejects the drain"
  await "the release does not store the planned work" stored '.[-1].planned'
  replace_with "$new"
}

configure
serve web1
start "$old"
await "the release does not page" has_key open
await "the release does not store the incident" jq -e '.[0].key' data/incidents.json
send
counted=$(packets "$old/drover" ipvsadm)
sleep 3 # IPVS adds up its own counters every 2 s
[ $((counted - $(packets ipvsadm))) -ge 250 ] || fail "the release has not used the shortcut"
opened=$(keys open)
if has_revisions; then
  await "the release does not store the recipients" stored '.[0].delivered'
  incident=$(stored '.[0]')
fi
crash

start "$new"
if [ -v incident ]; then
  await "the director does not write incidents.json" is_rewritten
  [ "$(stored '.[0]')" = "$incident" ] || fail "the release has stored $incident, which is now $(stored '.[0]')"
fi
counts_from "$counted" || fail "the counter has fallen from $counted to $(packets "$new/drover" ipvsadm) packets"
send
await "the counter does not continue" counts_from $((counted + 500))
has_key resolved && fail "the incident has ended, although its server is down"
serve web2
await "the incident does not end" has_key resolved
[ "$(keys open)" = "$opened" ] && [ "$(keys resolved)" = "$opened" ] || fail "the release has opened $opened, but the pager got: $(cat pages)"
[ ! -v incident ] || check_planned_work
echo "ok: incidents.json and the shortcut's counters"
