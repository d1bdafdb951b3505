# takeover.sh SHARE DROVER: drover plan --takeover on a machine with systemd. $share is as for lifecycle.sh, and has the director's unit.
set -e
share=$1 drover=$2
. "$share/machines.sh"
. "$share/steps.sh"

prepare
plug one 10.0.0.5
start one
started one
root=/run/machines/one/root
cp "$drover" "$root/usr/bin/"
cp "$drover-director" "$root/usr/sbin/"
cp "$share/drover-director.service" "$root/etc/systemd/system/"
mkdir "$root/etc/drover" "$root/etc/systemd/system/drover-director.service.d"
on one systemctl daemon-reload

# Each check passes in a root shell.
printf 'director: {interface: eth0, scripts: true, script_users: [root, nobody]}\nvips: []\nservices: []\n' \
  >"$root/etc/drover/director.yaml"
cat >"$root/etc/drover/site.yaml" <<'END'
vips: []
services:
  - {name: user, address: 10.0.0.100, port: 81, real_servers: [10.0.0.11], scheduler: rr,
     checks: [{type: script, path: rip, fall: 1, timeout: 1m, user: nobody, command: [/usr/bin/head, -c1, /etc/shadow]}]}
  - {name: files, address: 10.0.0.100, port: 82, real_servers: [10.0.0.11], scheduler: rr,
     checks: [{type: script, path: rip, fall: 1, timeout: 1m, user: root, command: [/usr/bin/touch, /etc/checked]}]}
  - {name: calls, address: 10.0.0.100, port: 83, real_servers: [10.0.0.11], scheduler: rr,
     checks: [{type: script, path: rip, fall: 1, timeout: 1m, user: root, command: [/usr/bin/unshare, --net, /bin/true]}]}
  - {name: root, address: 10.0.0.100, port: 84, real_servers: [10.0.0.11], scheduler: rr,
     checks: [{type: script, path: rip, fall: 1, timeout: 1m, user: root, command: [/usr/bin/head, -c1, /etc/shadow]}]}
END
on one unshare --net true
for port in 81 82 83 84; do
  ip netns exec one ipvsadm -A -t 10.0.0.100:$port -s rr
  ip netns exec one ipvsadm -a -t 10.0.0.100:$port -r 10.0.0.11 -g
done

# fails_for SERVICES: the plan fails, and reports the servers of exactly these services
fails_for() {
  status=0
  on one drover plan --takeover -f /etc/drover/site.yaml >/run/plan 2>&1 || status=$?
  cat /run/plan
  test $status = 1
  grep -q 'in the sandbox of drover-director.service' /run/plan
  test "$(sed -n 's|^server/\(.*\)/10.0.0.11: .*fails its new check.*|\1|p' /run/plan | xargs)" = "$1"
}

say "scripts run as their users, and with the restrictions of the unit"
fails_for "user files calls"
test ! -e "$root/etc/checked"

say "a drop-in applies"
printf '[Service]\nProtectSystem=yes\n' >"$root/etc/systemd/system/drover-director.service.d/override.conf"
on one systemctl daemon-reload
fails_for "user calls"
test -e "$root/etc/checked"

say "an error of the director reaches the operator"
cp "$root/etc/drover/director.yaml" "$root/root/"
echo ProtectHome=yes >>"$root/etc/systemd/system/drover-director.service.d/override.conf"
on one systemctl daemon-reload
if on one drover plan --takeover -f /etc/drover/site.yaml --config /root/director.yaml 2>/run/plan; then exit 1; fi
cat /run/plan
grep -q '/root/director.yaml' /run/plan

say "no unit and no state remain"
test -z "$(on one systemctl list-units --all --no-legend 'run-*.service')"
on one test ! -e /run/drover -a ! -e /var/lib/drover
say "done"
