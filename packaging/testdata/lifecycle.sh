# lifecycle.sh SHARE DROVER: installs, upgrades and removes the package on the three machines of the quick start. $share/quick_start.sh has the commands of
# the page, $share/1 and $share/2 two versions of the package.
set -e
share=$1 drover=$2
. "$share/machines.sh"
. "$share/steps.sh"

# Print the logs of the daemons after a failure.
trap 'status=$?; [ $status = 0 ] || for m in one two three; do
  say "$m"
  on $m journalctl --no-pager -n 60 -u "drover-*" || true
  on $m drover events | tail -n 20 || true
done; exit $status' EXIT

# traces NAME: list all files, users and groups of a machine, except for the data of dpkg, apt and systemd, and for logs and temporary files
traces() {
  on "$1" find / -xdev ! -path '/var/lib/dpkg/*' ! -path '/var/log/*' ! -path '/var/cache/*' ! -path '/var/lib/apt/*' ! -path '/var/lib/systemd/*' \
    ! -path '/tmp/*' ! -path '/root/*' ! -path '/etc/*-' ! -path '/etc/.pwd.lock' | sort
  on "$1" cat /etc/group /etc/passwd
}

prepare
plug client 10.0.0.2
plug one 10.0.0.11
plug two 10.0.0.12
plug three 10.0.0.13
for m in one two three; do start $m; done
for m in one two three; do
  started $m
  deliver 1 $m
  ip netns exec $m "$drover" lab probe http --listen 0.0.0.0:80 >/dev/null &
done
synchronise one client 10.0.0.2
traces two >"$share/before"

say "commands of docs/quick-start.md"
. "$share/quick_start.sh"
until_ok on one sh -c 'drover status && ! drover status | grep -q behind'
on one drover status
on one drover service list
test "$(on one stat -c %G /run/drover/director.sock)" = drover
test "$(on one systemctl is-active drover-speaker)" = inactive # not needed here

until_ok all_in
confined() {
  for unit in drover-director drover-realserver drover-distributor; do
    last_lines 1 on one systemd-analyze security --no-pager --threshold=51 $unit
  done
}
diagnosed() { on "$1" drover doctor >/run/doctor 2>&1 && ! grep . /run/doctor || { cat /run/doctor; return 1; }; }
confined
say "the doctor reports no problem"
for m in one two three; do until_ok diagnosed $m; done # synchronising the clocks takes a few seconds
for try in 1 2 3; do
  for m in one two three; do diagnosed $m; done
done
say "a distributor with a privileged port, and a key that only root can read"
dir=/run/machines/three/root
mkdir -m 700 $dir/etc/tls
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site.example -addext subjectAltName=DNS:site.example \
  -keyout $dir/etc/tls/key.pem -out $dir/etc/tls/cert.pem 2>/dev/null
chmod 600 $dir/etc/tls/key.pem
cat >$dir/etc/drover/distributor.yaml <<'Y'
distributor: {access_log: /var/log/drover/access.json}
listeners:
  - {address: 0.0.0.0, port: 443, protocol: https, certificates: [{cert: /etc/tls/cert.pem, key: /etc/tls/key.pem}]}
  - {address: 0.0.0.0, port: 8080}
pools: [{name: app, port: 80, checks: [tcp], real_servers: [10.0.0.11, 10.0.0.12]}]
routes: [{pool: app}]
Y
on three systemctl enable --now drover-distributor
answered() {
  printf 'GET / HTTP/1.0\r\nHost: site.example\r\n\r\n' |
    ip netns exec client timeout 5 openssl s_client -quiet -connect 10.0.0.13:443 -servername site.example 2>/dev/null | grep '^HTTP/1.* 200 '
}
until_ok answered
# logged: another request appears in the access log
logged() {
  lines=$(wc -l <$dir/var/log/drover/access.json)
  answered
  sleep 2
  test "$(wc -l <$dir/var/log/drover/access.json)" -gt "$lines"
}
until_ok logged

say "traffic"
ip netns exec client "$drover" lab probe connect --target 10.0.0.100:80 --every 50ms --timeout 5s >"$share/connect.json" &
connect=$!
distributor() { on three systemctl show --property MainPID --value drover-distributor; }
before=$(distributor)
ip netns exec client "$drover" lab probe connect --target 10.0.0.13:8080 --every 50ms --timeout 5s >"$share/takeover.json" &
takeover=$!

for m in one two three; do cp -rp /run/machines/$m/root/etc/drover "/run/$m.before"; done
# replace VERSION NAME [FLAG] installs another version of the package on a machine
replace() {
  m=$2
  say "version $1 on $m"
  install_release "$@"
  until_ok on $m sh -c 'test "$(systemctl is-active drover-realserver)" = active'
  until_ok on one sh -c 'drover status >/tmp/s && ! grep -q behind /tmp/s'
  until_ok all_in
  diff -r "/run/$m.before" /run/machines/$m/root/etc/drover
}
for m in three two one; do replace 2 $m; done
if [ -n "$BEFORE" ]; then
  say "a downgrade of the active director"
  until_ok on one drover promote director2
  replace 1 two --allow-downgrades
  until_ok on one drover promote director2
  replace 2 two
fi
sleep 5
kill -INT $connect $takeover
wait $connect $takeover || true
on one drover status
say "the package has replaced the distributor without a restart of its unit"
test "$(distributor)" != "$before"
test "$(on three systemctl show --property NRestarts --value drover-distributor)" = 0
grep -q '"kind":"ok"' "$share/takeover.json"
test "$(grep -c '"kind":"\(fail\|broken\)"' "$share/takeover.json")" = 0

say "the new distributor runs as its own user"
on three systemctl restart drover-distributor
until_ok answered
test "$(on three sh -c 'stat -c %U "/proc/$(systemctl show --property MainPID --value drover-distributor)"')" = drover-distributor
until_ok logged
test "$(on three stat -L -c %G /run/drover/distributor.sock)" = drover
for m in one two three; do until_ok diagnosed $m; done
confined
ip netns exec client timeout 2 "$drover" lab probe connect --target 10.0.0.13:8080 --every 100ms >"$share/distributor.json" || true

say "purge"
last_lines 5 on two apt-get purge -y drover
traces two >"$share/after"
test "$(on two sh -c 'ip -o address show; cat /proc/net/ip_vs' | grep -ciE '10.0.0.100|0A000064')" = 0 # neither address nor service
diff "$share/before" "$share/after"
say "nothing remains"

say "a director behind a router, and its upgrade"
. "$share/routers.sh"
traces two >"$share/after"
diff "$share/before" "$share/after"
say "nothing remains"

say "the same with rpm"
for release in 1 2; do cp "$share"/$release/drover-[0-9]*.rpm /run/machines/two/root/root/$release.rpm; done
on two sh -c 'cd && rpm --nodeps -i 1.rpm'
echo "vips: [10.0.0.100]" >/run/machines/two/root/etc/drover/realserver.yaml
on two systemctl enable --now drover-realserver
on two sh -c 'cd && rpm --nodeps -U 2.rpm'
test "$(on two sh -c 'systemctl is-enabled drover-realserver; systemctl is-active drover-realserver' | tr '\n' ' ')" = "enabled active "
on two drover status
# All files have the contents, owner and mode of the package, except for the edited one.
test "$(on two rpm --nodeps -V drover)" = "S.5....T.  c /etc/drover/realserver.yaml"
grep -Fx "vips: [10.0.0.100]" /run/machines/two/root/etc/drover/realserver.yaml
on two rm -f /etc/drover/realserver.yaml.rpmnew # the starter file of the new version, if it differs
on two rpm --nodeps -e drover
traces two >"$share/after"
# Only edited files, the state directory and its users remain.
test "$(diff "$share/before" "$share/after" | sed -n 's/^> \([^:]*drover[^:]*\).*/\1/p' | LC_ALL=C sort -u | tr '\n' ' ')" = \
  "/etc/drover /etc/drover/realserver.yaml.rpmsave /var/lib/drover drover drover-distributor drover-speaker "
say "done"
