# reboots.sh SHARE DROVER: the sandboxes and a reboot on the three machines of the quick start. $share is as for lifecycle.sh.
set -e
share=$1 drover=$2
. "$share/machines.sh"
. "$share/steps.sh"
trap 'status=$?; [ $status = 0 ] || for m in one two three; do on $m journalctl --no-pager -n 30 -u "drover-*" || true; done; exit $status' EXIT

root() { echo "/run/machines/$1/root"; }
# says NAME PATTERN COMMAND...: the output of a command on a machine has a pattern
says() (
  name=$1 pattern=$2
  shift 2
  on "$name" "$@" >/run/said 2>&1 || true
  grep -E "$pattern" /run/said || { cat /run/said; false; }
)
settled() { all_in && on one sh -c 'drover status >/tmp/s && ! grep behind /tmp/s'; }

prepare
plug client 10.0.0.2
plug one 10.0.0.11
plug two 10.0.0.12
plug three 10.0.0.13
for m in one two three; do start $m; done
for m in one two three; do
  started $m
  deliver 1 $m
  # An ordinary service, whose unit does not mention Drover, and which ends its connections at once when it stops.
  cp "$drover-lab" "$(root $m)/opt/"
  for service in http:80 echo:7; do
    printf '[Service]\nExecStart=/opt/drover-lab probe %s --listen 0.0.0.0:%s\nStandardOutput=null\nKillSignal=KILL\n[Install]\nWantedBy=multi-user.target\n' \
      "${service%:*}" "${service#*:}" >"$(root $m)/etc/systemd/system/${service%:*}.service"
  done
  on $m systemctl --quiet --no-reload mask getty.target # the console is that of the lab
  on $m systemctl --quiet enable http
  [ $m = one ] || on $m systemctl --quiet disable chrony
done
synchronise one client 10.0.0.2
for m in one two three; do on $m systemctl start multi-user.target echo; done # echo is not enabled
on two systemd-run --quiet --no-block --service-type=oneshot sleep infinity # a start that never ends
say "commands of docs/quick-start.md"
. "$share/quick_start.sh"
echo '  - {name: echo, address: 10.0.0.100, port: 7, scheduler: rr, checks: tcp, pool: web}' >>"$(root one)/etc/drover/site.yaml"
on one drover apply -f /etc/drover/site.yaml
echo 'drain: 5m' >>"$(root two)/etc/drover/realserver.yaml"
until_ok settled
until_ok on one sh -c 'test "$(drover service list echo | grep -cE ":7 +in ")" = 3'
ip netns exec client "$drover" lab probe stream --target 10.0.0.100:7 --count 9 --every 500ms --timeout 10s >"$share/stream.json" &
stream=$!
until_ok says two '10.0.0.100]?:7' ss -Htn state established

say "upgrades, crashes and restarts of units start no drain"
for m in three two one; do
  install_release 2 $m
  until_ok settled
done
on two systemctl is-active drover-drain
on two systemctl stop drover-drain # the next start of the agent starts it again
on two systemctl kill --signal=KILL drover-realserver
until_ok says two '^NRestarts=[1-9]' systemctl show drover-realserver
until_ok on two systemctl is-active drover-realserver
until_ok settled
test "$(on two journalctl -u drover-realserver | grep -c draining)" = 0

say "the doctor reports no problem from within the sandboxes"
until_ok on one drover doctor --cluster

say "a role hook in a home directory runs, and its failures name the drop-ins that fix them"
printf '#!/bin/sh -e\ntouch /etc/hooked\nchown nobody /etc/hooked\nchmod 600 /etc/hooked\ntouch /run/hooked\n' >"$(root one)/root/hook"
chmod 755 "$(root one)/root/hook"
sed -i 's|interface: eth0|&, role_hooks: [{name: hook, user: root, timeout: 1m, active: [/root/hook], standby: [/root/hook]}]|' \
  "$(root one)/etc/drover/director.yaml"
mkdir "$(root one)/etc/systemd/system/drover-director.service.d"
on one drover restart director
for line in ProtectSystem=yes 'CapabilityBoundingSet=~'; do
  until_ok says one "sandbox.*${line%=*}=" journalctl -g 'role hook' "_PID=$(on one systemctl show -P MainPID drover-director)"
  until_ok says one "systemctl edit drover-director.*${line%=*}=" drover doctor
  cat /run/last
  printf '[Service]\n%s\n' "$line" >>"$(root one)/etc/systemd/system/drover-director.service.d/override.conf"
  on one systemctl daemon-reload
  on one drover restart director
done
until_ok on one test -e /run/hooked
until_ok on one drover doctor

say "a restart lets the role hook for its handover finish"
cat >"$(root one)/root/hook" <<'END'
#!/bin/sh -e
if [ $DROVER_EVENT_STATE = active ]; then
  touch /run/active-$PPID
elif [ -e /run/active-$PPID ]; then
  while systemctl --quiet is-active drover-director; do sleep 0.2; done
  touch /run/finished
fi
END
until_ok on one drover promote director2
until_ok on one drover promote director1
until_ok on one sh -c 'ls /run/active-*'
until_ok on one drover restart director
on one test -e /run/finished

say "the reboot of an active director and pool member waits for its connections"
until_ok settled
until_ok on one drover promote director2
ip netns exec client "$drover" lab probe connect --target 10.0.0.100:80 --every 100ms --timeout 10s >"$share/reboot.json" &
connect=$!
on two systemctl --no-block reboot
until_ok says two draining journalctl -u drover-realserver
sleep 10 # in which systemd must not stop the services
on two systemctl is-active echo
says two '10.0.0.100]?:7' ss -Htn state established
kill -INT $stream
wait $stream || true
ip netns exec client "$drover" lab probe stream --target 10.0.0.100:7 --count 4 --every 500ms --timeout 10s >>"$share/stream.json" &
stream=$!
ended() { ! pgrep -P "$(cat /run/machines/two/unshare)"; }
until_ok ended
says one 'director2 +director .* left' drover members
ip -n two address flush dev lo to 10.0.0.100 # the network namespace outlives its machine
boot two
started two
on two systemctl start multi-user.target echo
until_ok settled
until_ok on two systemctl is-active drover-drain
kill -INT $connect $stream
wait $connect $stream || true
for f in "$share/stream.json" "$share/reboot.json"; do
  grep -cE '"kind":"(ok|tick)"' "$f"
  if grep -E '"kind":"(fail|broken)"' "$f"; then exit 1; fi
done

say "if systemd cannot reload, an upgrade succeeds, restarts nothing, and prints the remaining steps"
printf '#!/bin/sh\n[ "$1" != daemon-reload ] && exec /bin/systemctl "$@"\n' >"$(root two)/usr/local/sbin/systemctl"
chmod 755 "$(root two)/usr/local/sbin/systemctl"
director=$(on two systemctl show -P MainPID drover-director)
on two /var/lib/dpkg/info/drover.postinst configure 0.0.1 2>/run/said
grep 'systemctl daemon-reload && drover restart' /run/said
tail -n 1 /run/said | grep 'drover-director runs in version [0-9].*, drover-realserver runs in version [0-9]'
test "$(on two systemctl show -P MainPID drover-director)" = "$director"
on two /var/lib/dpkg/info/drover.postrm remove
rm "$(root two)/usr/local/sbin/systemctl"

say "if the new program does not start, the last line of an upgrade says so"
rm "$(root two)/usr/sbin/drover-realserver"
printf '#!/bin/sh\ncase "$*" in *--check*) ;; *) exit 1 ;; esac\n' >"$(root two)/usr/sbin/drover-realserver"
chmod 755 "$(root two)/usr/sbin/drover-realserver"
on two /var/lib/dpkg/info/drover.postinst configure 0.0.1 2>/run/said
tail -n 1 /run/said | grep 'drover-director runs in version [0-9].*, drover-realserver is not running'

say "a service that stops after the agent can still close its connections"
printf '[Unit]\nBefore=drover-realserver.service\n' >>"$(root three)/etc/systemd/system/echo.service"
on three systemctl daemon-reload
until_ok on one sh -c 'test "$(drover service list echo | grep -cE "10.0.0.13:7 +in ")" = 1'
for i in 1 2 3; do # clients that only receive, at least one for each server
  ip netns exec client bash -c 'exec 3</dev/tcp/10.0.0.100/7 && { cat <&3; touch /run/closed; }' >/dev/null 2>&1 &
done
until_ok says three '10.0.0.100]?:7 +.*10.0.0.2]?:' ss -Htn state established
on three systemctl --no-block poweroff
until_ok test -e /run/closed

say "a removal leaves no unit, not even a failed one"
mkdir "$(root two)/etc/systemd/system/drover-realserver.service.d"
printf '[Service]\nRestart=no\n' >"$(root two)/etc/systemd/system/drover-realserver.service.d/once.conf"
on two systemctl daemon-reload
until_ok on two systemctl is-failed drover-realserver
last_lines 1 on two apt-get purge -y drover
on two systemctl list-units --no-legend 'drover-*' >/run/said
if grep . /run/said; then exit 1; fi
say "done"
