# Sourced by play.sh: the further checks of the recipes, and what databases really do.

is() { ask service list | sed -n "/^$1 /,/^[^ ]/p" | grep -E "^  $2 +\S+ +($3) "; } # SERVICE SERVER STATES
add() { { echo "  - name: $1"; printf '    %s\n' "${@:3}"; cat "check-$2"; } >>site.yaml; }  # NAME CHECK KEY...
redis() { start "$1" primary redis-server --port 6380 --protected-mode no --save '' --dir /run --repl-diskless-sync-delay 0 \
  --min-replicas-to-write 1 "${@:2}"; }
ended() { ! acked $VIP | join "sessions-$VIP" - | awk '$2 == $4' | grep "^$1 "; } # PORT; its client may have connected again
restart() { await test ! -e "/proc/$(<"s1-$1.pid")"; start s1 "$1" bash programs.sh serve "$1"; }

step further checks
sed -i '/^  - name: \(mysql\|sip-udp\)$/,/checks:/d' site.yaml
add mysql mysql "address: $VIP" 'port: 3306' 'pool: mysql'
add sip-udp sip "address: $VIP" 'port: 5060' 'protocol: udp' 'pool: sip'
add primary redis "address: $VIP" 'port: 6380' 'pool: redis'
unshare -m sh -c 'mount -t tmpfs none /var/lib && exec sleep infinity' & echo $! >s3.pid
await grep -q sleep /proc/$!/comm
redis s1; redis s2 --replicaof 10.0.0.11 6380; redis s3 --replicaof 10.0.0.11 6380
await ask apply -f site.yaml; await is primary s1 in
for service in mysql sip-udp; do await sh -c "DROVER_DIRECTOR=/run/d6.sock drover checks | grep -cE '^$service +s[12] +up +\S+ *-?$' | grep -x 2"; done

step "a full FTP server, and a PgBouncer that requires TLS"
start s1 ftp bash programs.sh serve ftp; start s1 pgbouncer bash programs.sh serve pgbouncer
socat -u TCP:10.0.0.11:21,forever CREATE:greeting & holder=$! # occupies the only place
await grep ^220 greeting
await sh -c 'socat -T 5 -u TCP:10.0.0.11:21 - | grep ^421'
cp site.yaml without.yaml
sed -n '/^  - name: postgresql$/,/expect:/p' without.yaml | sed -n '/^    checks:/,$p' >check-pgbouncer
add ftp ftp "address: $VIP" 'port: 21' 'real_servers: [{name: s1, address: 10.0.0.11}]'
add pgbouncer pgbouncer "address: $VIP" 'port: 6432' 'real_servers: [{name: s1, address: 10.0.0.11}]'
await ask apply -f site.yaml
for service in ftp pgbouncer; do await sh -c "DROVER_DIRECTOR=/run/d6.sock drover checks | grep -E '^$service +s1 +up '"; done
kill $holder; mv without.yaml site.yaml; must ask apply --force -f site.yaml

step a former primary returns
kill -KILL "$(<s1-primary.pid)"
must redis-cli -h 10.0.0.12 -p 6380 replicaof no one; must redis-cli -p 6380 replicaof 10.0.0.12 6380
await is primary s2 in
redis s1; await redis-cli -h 10.0.0.11 -p 6380 ping
for _ in {1..50}; do must grep -E '^[0-9]+$' <(redis-cli -h $VIP -p 6380 incr writes 2>/dev/null); sleep 0.1; done
must grep -x 50 <(redis-cli -h 10.0.0.12 -p 6380 get writes 2>/dev/null)

step a full server
coproc admin { REDISCLI_AUTH=CHANGE-ME redis-cli -h 10.0.0.11; } # occupies the only place
echo 'config set maxclients 1' >&"${admin[1]}"
await sh -c 'redis-cli -h 10.0.0.11 ping 2>&1 | grep -E "max number of clients|reset by peer"'
for _ in {1..10}; do must is redis s1 in; sleep 1; done # five probes
echo 'config set maxclients 10000' >&"${admin[1]}"
await bash programs.sh request redis 10.0.0.11
echo quit >&"${admin[1]}"

step servers that are still starting
must on s1 bash programs.sh slow_start
kill -INT "$(<s1-postgresql.pid)"; kill "$(<s1-redis.pid)"
await is postgresql s1 out; await is redis s1 out
restart postgresql; restart redis
await sh -c 'bash programs.sh request postgresql 10.0.0.11 2>&1 | grep "not accepting connections"'
await sh -c 'bash programs.sh request redis 10.0.0.11 >/dev/null; REDISCLI_AUTH=CHANGE-ME redis-cli -h 10.0.0.11 ping | grep LOADING'
for _ in {1..20}; do for pool in postgresql redis; do must timeout 40 bash programs.sh request $pool $VIP; done; sleep 0.2; done
must is postgresql s1 out; must is redis s1 out
must on s1 bash programs.sh normal_start
kill -INT "$(<s1-postgresql.pid)"; kill -KILL "$(<s1-redis.pid)"
restart postgresql; restart redis
sed -i '/^  - name: primary$/,$d' site.yaml; must ask apply --force -f site.yaml
await all s1 in

step a dead host
open_sessions
ip link set s1 down
await all s1 out
for port in 25 143 389 22 3306 5432 6379 8333 2049 445; do await ended $port; done
