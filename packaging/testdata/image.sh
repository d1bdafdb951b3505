# image.sh SHARE DROVER: runs a cluster from the image with runc. $share/bundle is the unpacked image, and each line of $share/privileges
# has a daemon, its user and its capabilities. Each container has a read-only root, and uses the network of its host.
set -e
share=$1 drover=$2
. "$share/machines.sh"
. "$share/steps.sh"
trap 'status=$?; [ $status = 0 ] || tail -n 40 /run/hosts/*/*.log; exit $status' EXIT

# contain HOST DAEMON: start a container, with the volumes of its host
contain() {
  host=/run/hosts/$1 bundle=/run/bundles/$2
  mkdir -p "$bundle"
  for dir in run/drover var/lib/drover; do # a new volume gets the owner and mode from the image
    mkdir -p "$host/${dir%/*}"
    [ -e "$host/$dir" ] || cp -a "$share/bundle/rootfs/$dir" "$host/$dir"
  done
  jq --arg host "$host" --arg name "$1" --arg daemon "$2" --arg root "$share/bundle/rootfs" --arg line "$(grep "^$2 " "$share/privileges")" '
    ($line | split(" ")) as [$_, $user] | ($line | split(" ")[2:] | map("CAP_" + .)) as $capabilities
    | .root = {path: $root, readonly: true} | .hostname = $name | .process.terminal = false
    | if $daemon == "drover-distributor" then . else .process.args = [$daemon] end
    | if $user == "root" then .process.user = {uid: 0, gid: 0} else . end
    | .process.capabilities = {bounding: $capabilities, effective: $capabilities, permitted: $capabilities}
    | if $daemon == "drover-director" or $daemon == "drover-realserver" then .linux.readonlyPaths -= ["/proc/sys"] else . end
    | .linux.namespaces |= map(if .type == "network" then .path = "/run/netns/" + $name else . end)
    | .mounts += [("/etc/drover", "/run/drover", "/var/lib/drover") | {destination: ., source: ($host + .), options: ["bind"]}]
  ' "$share/bundle/config.json" >"$bundle/config.json"
  (if runc run --bundle "$bundle" "$2" >>"$host/$2.log" 2>&1; then echo 0; else echo $?; fi >"$bundle/status") &
}

# ended DAEMON STATUS: wait until a container has ended with an exit status
ended() {
  until_ok test -s "/run/bundles/$1/status"
  test "$(cat "/run/bundles/$1/status")" = "$2"
  rm "/run/bundles/$1/status"
}

# status HOST URL STATUS: a request from a host gets this HTTP status
status() { test "$(ip netns exec "$1" curl -sS --noproxy '*' --max-time 5 -o /dev/null -w '%{http_code}' "$2")" = "$3"; }
has() { ip -n "$1" address show | grep -F " $2/"; }

prepare
plug router 10.0.0.1
plug client 10.0.0.2
plug d1 10.0.0.5
plug web1 10.0.0.11
mkdir -p /run/hosts/d1/etc/drover /run/hosts/web1/etc/drover
d1=/run/hosts/d1/etc/drover web1=/run/hosts/web1/etc/drover

say "the distributor, as the default command and user"
ip netns exec web1 "$drover" lab probe http --listen 127.0.0.1:9001 >/dev/null &
distributor() {
  cat >$web1/distributor.yaml <<Y
listeners: [{address: 0.0.0.0, port: 8080}]
pools: [{name: app, port: 9001, checks: [tcp], real_servers: [127.0.0.1]}]
routes: [{path: /$1, answer: 204}, {pool: app}]
Y
}
distributor first
contain web1 drover-distributor
until_ok status client http://10.0.0.11:8080/ 200
test "$(stat -c %u "/proc/$(runc state drover-distributor | jq .pid)")" = 65532
runc exec drover-distributor drover status

say "it reloads its file, and survives the signal for an upgrade"
distributor second
runc kill drover-distributor HUP
until_ok status client http://10.0.0.11:8080/second 204
runc kill drover-distributor USR2
until_ok grep 'replace the container' /run/hosts/web1/drover-distributor.log
status client http://10.0.0.11:8080/ 200

say "a drain survives the container"
runc exec drover-distributor drover server drain app 127.0.0.1
runc kill drover-distributor KILL
ended drover-distributor 137
contain web1 drover-distributor
until_ok status client http://10.0.0.11:8080/ 503
until_ok runc exec drover-distributor drover server undrain app 127.0.0.1
until_ok status client http://10.0.0.11:8080/ 200

say "a director with its speaker, and an agent"
cat >/run/bird.conf <<'Y'
router id 10.0.0.1;
protocol device {}
protocol kernel { ipv4 { import none; export all; }; }
protocol bgp director {
  local as 65000;
  neighbor 10.0.0.5 as 65001;
  passive on;
  error wait time 1, 5;
  ipv4 { import all; export none; };
}
Y
ip netns exec router bird -f -c /run/bird.conf -s /run/bird.ctl &
"$drover" keys generate $d1/cluster.key
cp -p $d1/cluster.key $web1/
voters='key_file: cluster.key, voters: [{name: d1, address: 10.0.0.5}, {name: web1, address: 10.0.0.11, director: false}]'
cat >$d1/director.yaml <<Y
director: {interface: eth0}
cluster: {name: d1, $voters}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
Y
echo "{pool: web, cluster: {name: web1, $voters}}" >$web1/realserver.yaml
cat >$d1/site.yaml <<'Y'
vips: [10.0.0.100, {address: 198.51.100.10, announce: bgp}]
services:
  - {name: web, address: 10.0.0.100, port: 8080, checks: http, pool: web}
  - {name: routed, address: 198.51.100.10, port: 8080, checks: http, pool: web}
Y
ip netns exec d1 "$drover" list >/dev/null # loads IPVS on the host
modprobe -a ip_vs_rr ip_vs_wrr ip_vs_wlc ip_vs_mh
contain d1 drover-speaker
contain d1 drover-director
contain web1 drover-realserver
until_ok runc exec drover-director drover apply -f /etc/drover/site.yaml
until_ok status client http://10.0.0.100:8080/ 200
until_ok status router http://198.51.100.10:8080/ 200
runc exec drover-director drover status -o wide
for filter in drover_fence drover_checks; do tc -n d1 filter show dev eth0 ingress | grep $filter; done
runc exec drover-director drover-ipvsadm -Ln | grep 10.0.0.100:8080
grep -h 'level=\(WARN\|ERROR\)' /run/hosts/*/*.log || true
if grep -i 'not permitted\|permission denied\|read-only\|CAP_' /run/hosts/*/*.log; then exit 1; fi

say "SIGTERM stops each daemon, which restores its host"
has d1 10.0.0.100
has web1 10.0.0.100
for daemon in drover-director drover-speaker drover-realserver drover-distributor; do
  runc kill $daemon TERM
  ended $daemon 0
done
if has d1 10.0.0.100 || has web1 10.0.0.100; then exit 1; fi
say "done"
