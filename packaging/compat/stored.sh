#!/bin/bash
# Usage, in a lab's kernel: stored.sh OLD NEW
#
# The director in the directory OLD stores two specifications, and is killed. The one in NEW must then show the same specification, history,
# events and IPVS table. From 0.4.0 on, this includes sources, drains, tokens, the ID of the cluster and the drains of a distributor, and
# the old command and Go client must work with the new director.
set -u
old=$1 new=$2 w=$(mktemp -d)
cd "$w" || exit

has_remote_api() { [ -x "$old/client" ]; }
drover() { "$programs/drover" --director "$w/s" "$@"; }
remote() { "$old/drover" --director https://10.0.0.5:9443 --ca-file page.pem --token-file "$1.token" "${@:2}"; }
drains() { curl -fs --unix-socket x http://localhost/v1/drains; }
events() { drover events -o json | jq -r .when | sort -u; }
is_active() { drover status -o json | grep -q '"role": *"active"'; }
has_service() { "$programs/drover" ipvsadm -Sn | grep -q -- "$1"; }
crash() { kill -9 "$1"; wait "$1" 2>/dev/null; }
exec 3>&2
fail() { { echo "FAIL: $*"; tail log; } >&3; exit 1; }

await() {
  local end=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "timed out: $*"
    sleep 0.5
  done
}

configure() {
  ip link set lo up
  ip link add eth0 up type veth peer name x
  ip link set x up
  ip address add 10.0.0.5/24 dev eth0
  "$old/drover" keys generate key >/dev/null
  cat >d.yaml <<Y
director: {interface: eth0, socket: $w/s}
cluster: {name: d1, key_file: key, voters: [{name: d1, address: 10.0.0.5}]}
Y
  cat >site.yaml <<Y
# a comment that must stay
vips: [10.0.0.100, 2001:db8::10]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: wrr, persistence: 5m, real_servers: [{name: w1, address: 10.0.0.11, weight: 3}, 10.0.0.12]}
  - {name: dns, address: 10.0.0.100, port: 53, protocol: udp, scheduler: rr, real_servers: [10.0.0.13]}
  - {name: web6, address: "2001:db8::10", port: 80, scheduler: mh, scheduler_flags: [mh-fallback], real_servers: ["fd00::11"]}
Y
  has_remote_api || return
  umask 077
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=d1 \
    -addext subjectAltName=IP:10.0.0.5 -out page.pem -keyout page.key 2>/dev/null
  for role in admin viewer deployer:web; do "$old/drover" token $role ${role%:*} ${role%:*}.token; done >users 2>/dev/null
  echo "operator plain 0123456789abcdef" >>users
  echo 0123456789abcdef >operator.token
  echo 'http: {tls: {listen: "10.0.0.5:9443", cert: page.pem, key: page.key, users_file: users}}' >>d.yaml
  cat >>site.yaml <<Y
  - {name: mail, address: 10.0.0.100, port: 25, real_servers: [{address: 10.0.0.14, drain: {since: "2026-01-01T00:00:00Z"}}, 10.0.0.15]}
sources: [{name: k8s, addresses: [10.0.0.128/26]}]
Y
  cat >x.yaml <<Y
distributor: {socket: $w/x, acme_storage: $w/xdata/acme.json}
listeners: [{address: 10.0.0.5, port: 8000}]
pools: [{name: app, port: 80, real_servers: [{name: a1, address: 10.0.0.21}, {name: a2, address: 10.0.0.22}]}]
routes: [{pool: app}]
Y
}

start() {
  programs=$1
  "$programs/drover-director" --config d.yaml --data-dir data --state-dir state >log 2>&1 &
  director=$!
  await is_active
}

store() {
  drover apply -f site.yaml || fail "the release rejects the specification"
  drover server edit web w1 -w 7
  await has_service '-w 7'
  has_remote_api || return
  for port in 80 81; do
    echo "{vips: [10.0.0.130], services: [{name: shop, address: 10.0.0.130, port: $port, real_servers: [10.0.0.16]}]}" |
      remote admin apply --source k8s -f -
  done
  remote deployer server drain web w1
}

show() {
  sleep 2 # a director that has misread its data needs time to change the table
  drover save
  drover history | awk '{ $1 = ""; print }'
  "$programs/drover" ipvsadm -Sn | sort
  if has_remote_api; then show_remote 2>&1; fi
}

show_remote() {
  remote admin save --source k8s
  remote viewer history --source k8s
  "$old/client"
  remote admin apply --dry-run -f site.yaml # keeps the drain of the command
  sed 's/, drain: {[^}]*}//' site.yaml | remote admin apply --dry-run -f - # ends the drain of the file
  for user in viewer operator deployer; do
    remote $user service list -o json | jq -c '[.. | .name? // empty]'
    remote $user save
  done
  echo "cluster $(cat data/spec/cluster)"
  grep -ic 'another cluster' log
  "$programs/drover-distributor" --config x.yaml >xlog 2>&1 &
  await drains
  [ "$programs" = "$new" ] || "$old/drover" --director "$w/x" server drain app a1 >/dev/null
  drains | jq -c '.[] | {pool, server, since}'
  crash $!
}

configure
start "$old"
store >/dev/null
[ ! -f data/events.jsonl ] || events >events.old
show >old.txt
crash "$director"
start "$new"
show >new.txt

# Two equal errors would prove nothing.
expected=('a comment that must stay' '-t 10.0.0.100:80')
has_remote_api && expected+=('port: 81' 'client: .*shop' 'drain follows' '^cluster .' '"server":"a1"' 'deployer@')
for pattern in "${expected[@]}"; do grep -q -- "$pattern" old.txt || fail "the release does not show $pattern"; done
if [ -f events.old ]; then
  [ -s events.old ] || fail "the release shows no events"
  events | comm -23 events.old - | grep . && fail "the events of these times are lost"
fi
diff old.txt new.txt || fail "the stored data differs"
echo "ok: $(wc -l <old.txt) lines of stored data"
