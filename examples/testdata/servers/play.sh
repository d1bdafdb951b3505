#!/bin/bash
# Takes the servers of site.yaml through a start, a drain, a restart, a failover and the events of faults.sh.
# It runs in new namespaces, which are the client's.
# Only the directors run in the lab's kernel, in which 32 servers would be too slow. Usage: play.sh PROGRAMS
export PATH=$1:/usr/sbin:/usr/bin:/sbin:/bin
VIP=10.0.0.100 pools=$(sed -n 's/^ *pool: //p' site.yaml | uniq) services=$(grep -c '^ *pool:' site.yaml)
tcp_services=$((services - $(grep -c 'protocol: udp' site.yaml))) director=5

step() { echo "$SECONDS s: $*"; }
fail() { tail -qn 2 ./s1-*.log ./session-*.log; tail -n 15 directors.log last.log; ask service list; step "FAILED: $*"; exit 1; }
await() { local end=$((SECONDS + 90)); until "$@" >last.log 2>&1; do ((SECONDS < end)) || fail "$*"; sleep 1; done; }
must() { "$@" >last.log 2>&1 || fail "$*"; }
on() { nsenter -t "$(<"$1.pid")" -n -m -i --wd="$PWD" "${@:2}"; }
start() { setsid nsenter -t "$(<"$1.pid")" -n -m -i --wd="$PWD" "${@:3}" >>"$1-$2.log" 2>&1 & echo $! >"$1-$2.pid"; }
ask() { DROVER_DIRECTOR=/run/d$director.sock drover "$@"; }
all() { [ "$(ask service list | grep -cE "^  $1 +\S+ +($2) ")" = "$services" ]; } # SERVER STATES
requests() { for pool in $pools; do must timeout 40 bash programs.sh request "$pool" $VIP; done; }
lines() { { cat "$1-$2.log"; on "$1" bash programs.sh logged "$2"; } | wc -l; }

# acked ADDRESS prints the server's port, the client's address and the acknowledged bytes of each session, but not of the gateways' connections to the store.
acked() { ss -HtniO state established dst "$1" dport lt :32768 | sed -E 's/^\S+ +\S+ +(\S+) +\S+:([0-9]+)\s.*bytes_acked:([0-9]+).*/\2 \1 \3/' | sort; }
opened() { acked "$1" >"sessions-$1"; cat "sessions-$1"; [ "$(wc -l <"sessions-$1")" = "$tcp_services" ]; }
# advanced ADDRESS prints the ports of the original sessions that have sent data since the file before-ADDRESS.
advanced() { acked "$1" | join "before-$1" - | join "sessions-$1" - | awk '$2 == $6 && $7 > $5 { print $1 }'; }
# keeps_up succeeds if each session through the VIP works whose twin without a balancer is still open.
keeps_up() { ! acked 10.0.0.11 | join sessions-10.0.0.11 - | awk '$2 == $4 { print $1 }' | grep -vxFf <(advanced $VIP); }
survived() { acked $VIP >before-$VIP; await keeps_up; step "sessions continue on the ports" $(advanced $VIP); must grep -x 22 <(advanced $VIP); }
open_sessions() { # to s1
  for pid in "${clients[@]}"; do kill -- "-$pid" 2>/dev/null; done
  must ask server drain s2; await all s2 'draining|drained'
  for pool in $pools; do
    for to in $VIP 10.0.0.11; do setsid bash programs.sh session "$pool" $to >/dev/null 2>>"session-$pool.log" & clients+=($!); disown; done
  done
  await opened $VIP; await opened 10.0.0.11
  must ask server undrain s2; await all s2 in
}

mount -t tmpfs -o mode=755 none /run || exit
printf '%s\n' 'link set lo up' 'link add lan up address 02:00:00:00:00:02 type bridge' 'address add 10.0.0.2/24 dev lan' \
  'tuntap add tap0 mode tap' 'link set tap0 up master lan' | ip -b - || exit
must drover keys generate key; must ssh-keygen -t ed25519 -N '' -f id
cluster='key_file: key, lease: 5s, voters: [{name: d5, address: 10.0.0.5}, {name: d6, address: 10.0.0.6},
  {name: s2, address: 10.0.0.12, director: false}]'
for n in 5 6; do
  echo "{director: {interface: eth0}, cluster: {name: d$n, $cluster}}" >d$n.yaml
  socat UNIX-LISTEN:/run/d$n.sock,fork TCP:10.0.0.$n:7000 2>/dev/null &
done
setsid drover lab exec --memory 1200 --tap tap0 --timeout 20m -- env -C "$PWD" PATH="$PATH" sh -e directors.sh >directors.log 2>&1 &
bash programs.sh serve store >store.log 2>&1 & # the servers of the pool s3 are its gateways
for n in 1 2; do
  unshare -nmi sh -c 'mount -t tmpfs -o mode=755 none /run && exec sleep infinity' & echo $! >s$n.pid
  await grep -q sleep /proc/$!/comm
  ip link add s$n up master lan type veth peer name eth0 netns $!
  printf '%s\n' 'link set lo up' 'link set eth0 up' "address add 10.0.0.1$n/24 dev eth0" | on s$n ip -b -
  must on s$n bash programs.sh prepare
  echo "{pool: [$(paste -sd, <<<"$pools")], cluster: {name: s$n, address: 10.0.0.1$n, $cluster}}" >s$n.yaml
  start s$n agent drover-realserver --config "$PWD/s$n.yaml"
  for pool in $pools; do start s$n "$pool" bash programs.sh serve "$pool"; done
done

step start
for n in 1 2; do
  await on s$n bash programs.sh account
  for pool in ${pools/sip/}; do await timeout 20 bash programs.sh request "$pool" 10.0.0.1$n; done
done
await ask promote d5; await ask apply -f site.yaml
for n in 1 2; do await timeout 20 bash programs.sh request sip 10.0.0.1$n; done # Kamailio starts once its host has the VIP
await all s1 in; await all s2 in; requests

step drain
open_sessions
must ask server drain s1; await all s1 'draining|drained'; requests; survived
must ask server undrain s1; await all s1 in

step restart
for pool in $pools; do kill "-$([ "$pool" = postgresql ] && echo INT || echo TERM)" "$(<"s1-$pool.pid")"; done
await all s1 out; requests; survived
for pool in $pools; do await test ! -e "/proc/$(<"s1-$pool.pid")"; start s1 "$pool" bash programs.sh serve "$pool"; done
await all s1 in; survived

step failover
open_sessions; await ask status --check
must socat -u /dev/null TCP:10.0.0.5:7001; director=6
await sh -c 'DROVER_DIRECTOR=/run/d6.sock drover status --check | grep "d5"'
survived; await all s1 in; await all s2 in; requests

step "log lines of one director's checks in a minute"
declare -A before
for pool in $pools; do before[$pool]=$(lines s2 "$pool"); done
sleep 60
for pool in $pools; do
  n=$(($(lines s2 "$pool") - before[$pool])); echo "$pool: $n"
  ((n <= 10)) || fail "the checks of $pool write more than ten lines"
done
must grep "Accepted publickey" <(on s1 bash programs.sh logged ssh)
for s in s1 s2; do ! on $s bash programs.sh logged ssh | grep -E 'drop connection|activating' || fail "OpenSSH has blocked an address"; done
await all s1 in; await all s2 in

. ./faults.sh
step passed
