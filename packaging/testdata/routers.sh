# routers.sh: a standalone director advertises its VIP to a router, and is upgraded under traffic. lifecycle.sh sources this file.

plug router 10.0.0.1
cat >/run/bird.conf <<'Y'
router id 10.0.0.1;
protocol device {}
protocol kernel { ipv4 { import none; export all; }; }
protocol bgp director {
  local as 65000;
  neighbor 10.0.0.12 as 65001;
  passive on;
  graceful restart on;
  hold time 9;
  error wait time 1, 5;
  ipv4 { import all; export none; };
}
Y
ip netns exec router bird -f -c /run/bird.conf -s /run/bird.ctl &
bird=$!
ip -n three address add 198.51.100.10/32 dev lo

path() { ip -n router route show 198.51.100.10 | grep -q " 10.0.0.12 "; }
pathless() { ! path; }
established() { on two drover status | grep -E "10\.0\.0\.1 +established "; }
speaker() { on two systemctl show --property MainPID --value drover-speaker; }

install_release 1 two
cat >/run/machines/two/root/etc/drover/director.yaml <<'Y'
vips: []
services: []
Y
on two systemctl enable --now drover-director
test "$(on two systemctl is-active drover-speaker.socket drover-speaker | tr '\n' ' ')" = "active inactive "
cat >/run/machines/two/root/etc/drover/director.yaml <<'Y'
director: {interface: eth0}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips: [{address: 198.51.100.10, announce: bgp}]
services: [{name: web, address: 198.51.100.10, port: 80, checks: [tcp], real_servers: [10.0.0.13]}]
Y
until_ok path
until_ok established
last_lines 1 on two systemd-analyze security --no-pager --threshold=49 drover-speaker
ip -n router monitor route >"$share/paths" &
monitor=$!
ip netns exec router "$drover" lab probe connect --target 198.51.100.10:80 --every 50ms --timeout 5s >"$share/routed.json" &
connect=$!
before=$(speaker)
install_release 2 two
test "$(speaker)" != "$before"
until_ok established
sleep 5 # the router removes routes that the new speaker does not advertise
path
kill -INT $connect
wait $connect || true
kill $monitor
if grep "198.51.100.10" "$share/paths"; then
  echo "the route changed during the upgrade"
  exit 1
fi
on two drover status

last_lines 2 on two apt-get purge -y drover
until_ok pathless
test "$(on two sh -c 'cat /proc/[0-9]*/comm' | grep -c drover)" = 0
test "$(on two systemctl is-active drover-speaker.socket)" = inactive
ip -n three address del 198.51.100.10/32 dev lo
kill $bird
ip netns del router
