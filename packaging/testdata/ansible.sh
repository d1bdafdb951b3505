# ansible.sh SHARE DROVER: runs the playbooks in $share/ansible from a client against three machines. $share/requests gets a line for each
# request to the VIP: the response, or the error.
set -e
share=$1 drover=$2
. "$share/machines.sh"
. "$share/steps.sh"
trap 'status=$?; [ $status = 0 ] || for m in one two three; do
  say "$m"
  on $m journalctl --no-pager -n 40 -u "drover-*" || true
done; exit $status' EXIT

export HOME=/run/home LC_ALL=C.UTF-8 ANSIBLE_NOCOLOR=1 ANSIBLE_TIMEOUT=120 ANSIBLE_PRIVATE_KEY_FILE=/run/home/key
export ANSIBLE_SSH_COMMON_ARGS='-F /dev/null -o UserKnownHostsFile=/run/home/known_hosts -o StrictHostKeyChecking=accept-new'

# play ARGUMENT...: run ansible-playbook, and keep its output in /run/play. It requires blocking standard streams.
play() {
  result=0
  ip netns exec client ansible-playbook "$@" </dev/null >/run/play 2>&1 || result=$?
  cat /run/play
  return $result
}
unchanged() { test "$(grep -c ' changed=0 .* failed=0 ' /run/play)" = 3; }
# in_service N: the service and the distributor's pool, which has the same name, each have N real servers in.
in_service() {
  on one drover service list web | tee /run/list
  test "$(awk '/^web / { lists++ } /^ .*:80 +in / { n[lists]++ } END { print lists, n[1] + 0, n[2] + 0 }' /run/list)" = "2 $1 $1"
}
get() { ip netns exec client curl -sSf --noproxy '*' --max-time 20 "$@" 2>&1; }

prepare
plug client 10.0.0.2
plug one 10.0.0.11
plug two 10.0.0.12
plug three 10.0.0.13
for m in one two three; do start $m; done
mkdir $HOME
ssh-keygen -q -t ed25519 -N '' -f $HOME/key
for m in one two three; do
  started $m
  on $m sh -c 'mkdir -p /root/.ssh && cat >/root/.ssh/authorized_keys' <$HOME/key.pub
  echo "release 1 on $m" >/run/machines/$m/root/var/www/html/index.html
  on $m systemctl start systemd-user-sessions ssh nginx
done

cd "$share/ansible"
"$drover" keys generate cluster.key
echo three >>inventory.ini # as a distributor
cat >>site.yaml <<'Y'
listeners: [{address: 0.0.0.0, port: 8080}]
pools: [{name: web, port: 80}]
routes: [{pool: web}]
Y

say "the first run installs the cluster"
play cluster.yml
until_ok in_service 3
until_ok get http://10.0.0.100/
until_ok get http://10.0.0.13:8080/
on one drover status

say "the second run changes nothing"
play cluster.yml
unchanged
play cluster.yml --check
unchanged

while [ ! -e /run/stop ]; do
  get http://10.0.0.100/ || true
  sleep 0.2
done >"$share/requests" &
traffic=$!
for m in one two three; do until_ok grep "on $m" "$share/requests"; done

say "a rolling deployment"
play deploy.yml -e release=2
in_service 3
for m in one two three; do until_ok grep "release 2 on $m" "$share/requests"; done

say "a deployment that fails stops at the first server, which stays drained"
if play deploy.yml -e release=3 -e health_url=http://127.0.0.1/missing -e health_retries=1; then exit 1; fi
in_service 2
grep "release 2" /run/machines/two/root/var/www/html/index.html
if grep "release 3" "$share/requests"; then exit 1; fi

say "a changed file restarts the daemons, and the specification keeps the drain"
agent() { on three systemctl show --property MainPID --value drover-realserver; }
before=$(agent)
play cluster.yml -e '{"drover_realserver_config": {"drain": "2m"}}'
test "$(agent)" != "$before"
grep -A1 'Apply the specification' /run/play | grep '^ok:'
until_ok in_service 2

touch /run/stop
wait $traffic
say "done: $(wc -l <"$share/requests") requests"
