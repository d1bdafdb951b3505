# The steps of run.sh in which d1 has a firewall. The rules of ufw and firewalld are those from firewalls.sh.

REQUESTS=200

# requests N SECONDS: make requests on one connection, and print a line for each response
requests() {
  ip netns exec client curl -s --noproxy '*' --interface $LOW4 --max-time "$2" --fail-early -I -w '%{stderr}%{http_code}\n' \
    "http://$WEB4/health?[1-$1]" 2>&1 >/dev/null
}
all_answered() { [ "$(requests $REQUESTS 45 | grep -c 200)" = $REQUESTS ]; }

clear_rules() { on d1 'nft flush ruleset; tc filter del dev eth0 ingress pref 9 2>/dev/null || true'; }
has_no_obstacle() { shows d1 'drover status | grep -c "shortcut on d1: packets take the usual path"' '^0$'; }

# The guest's clock is not that of this script, so the limits are too low to be refilled, and only their burst passes.
nft_input() { echo "nft 'table inet t { ${2:-} chain c { type filter hook input priority 0; $1; }; }'"; }
TO_WEB="ip daddr $WEB4 tcp dport 80" SLOW='limit rate over 20/minute burst 40 packets'
IPT_TO_WEB="-d $WEB4 -p tcp --dport 80" IPT_SLOW='-m hashlimit --hashlimit-name x --hashlimit-above 20/minute --hashlimit-burst 40'

# steps_aside PATTERN COMMAND: the status names what the command adds on d1
steps_aside() {
  echo "   $2"
  clear_rules
  await 60 has_no_obstacle
  on d1 "$2"
  await 60 shows d1 'drover status | cat' "usual path: .*$1" # a terminal would wrap the line
}

# enforced PATTERN COMMAND: the same, and the rule stops the connection
enforced() {
  steps_aside "$@"
  local responses
  responses=$(requests $REQUESTS 5 | grep -c 200) || true
  echo "      $responses of $REQUESTS responses"
  [ "$responses" -le 60 ]
}

# stays_on COMMAND: packets keep the shortcut after a command on d1
stays_on() {
  echo "   $1"
  clear_rules
  on d1 "$1; sleep 1"
  await 60 has_no_obstacle
  through shortcut all_answered $LOW4 $WEB4
}

rules_for_each_packet() {
  trap clear_rules EXIT
  set_shortcut true
  enforced 'chain c of table inet t has a limit' "$(nft_input "$TO_WEB $SLOW drop")"
  enforced 'table netdev t has a limit' \
    "nft 'table netdev t { chain c { type filter hook ingress device eth0 priority 0; $TO_WEB $SLOW drop; }; }'"
  enforced 'table netdev t has a limit' \
    "nft 'table netdev t { chain c { type filter hook egress device eth0 priority 0; $TO_WEB $SLOW drop; }; }'"
  enforced 'a quota' "$(nft_input "$TO_WEB quota over 3 kbytes drop")"
  enforced 'elements of the set s' "$(nft_input "$TO_WEB ip saddr @s drop" "set s { type ipv4_addr; $SLOW; elements = { $LOW4 }; };")"
  enforced 'iptables has the match hashlimit' "iptables-nft -A INPUT $IPT_TO_WEB $IPT_SLOW -j DROP"
  enforced 'iptables has the match quota' \
    "iptables-nft -A INPUT $IPT_TO_WEB -m quota --quota 3000 -j ACCEPT; iptables-nft -A INPUT $IPT_TO_WEB -j DROP"

  steps_aside 'has a limit' "$(nft_input 'limit rate 1000000/second tcp dport 22 accept')"
  steps_aside 'iptables has only a counter' "iptables-nft -A OUTPUT $IPT_TO_WEB"
  steps_aside 'only a counter' "$(nft_input "$TO_WEB counter")"
  all_answered
  shows d1 'nft list ruleset' 'counter packets ([2-9][0-9]{2}|[0-9]{4,}) '
  steps_aside 'a tc filter of type u32' \
    'tc filter add dev eth0 ingress pref 9 protocol ip u32 match ip dport 80 0xffff police rate 1gbit burst 10m drop'
  through ipvs all_answered $LOW4 $WEB4
}

legacy_rules() {
  trap 'on d1 iptables-legacy -F' EXIT
  enforced 'iptables-legacy has rules' "iptables-legacy -A INPUT $IPT_TO_WEB $IPT_SLOW -j DROP"
}

rules_for_flows() {
  trap clear_rules EXIT
  local untracked="iptables-nft -t raw -A PREROUTING -d $WEB4 -j CT --notrack" nat='iptables-nft -t nat'
  stays_on true
  stays_on "$(nft_input "ct state established,related accept; ct state invalid tcp dport 22 drop; tcp dport 80 counter accept")"
  stays_on "$(nft_input "$TO_WEB tcp flags syn $SLOW drop; tcp dport 22 $SLOW drop; limit rate 3/minute log")"
  stays_on "iptables-nft -A INPUT $IPT_TO_WEB --syn $IPT_SLOW -j DROP; iptables-nft -A INPUT -p tcp --dport 22 $IPT_SLOW -j DROP"
  stays_on "iptables-nft-restore <ufw.rules; ip6tables-nft-restore <ufw6.rules; $untracked"
  stays_on "nft -f firewalld.nft; $untracked"
  stays_on "$nat -N DOCKER; $nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER; $nat -A DOCKER -i docker0 -j RETURN
    $nat -A DOCKER ! -i docker0 -p tcp --dport 8080 -j DNAT --to-destination 172.17.0.2:80
    $nat -A OUTPUT ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j DOCKER
    $nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE; iptables-nft -P FORWARD DROP"
}

obstacles_logged() { on d1 'grep -c "instead of the shortcut" /tmp/d1-director.log || true'; }
has_responses() { [ "$(wc -l <responses)" -ge 20 ]; }

# ends_connection COMMAND: a second after a ban, the client gets no more responses
ends_connection() {
  requests 1000000 30 >responses &
  await 60 has_responses
  on d1 "$1; sleep 1.1"
  local before
  before=$(grep -c 200 responses)
  on d1 'sleep 2'
  [ "$(grep -c 200 responses)" = "$before" ]
  clear_rules # the client then gets the server's reset, or continues
  ip netns pids client | xargs -r kill
}

bans() {
  trap 'on d1 touch /run/enough; clear_rules' EXIT
  local jails logged
  jails="$(nft_input 'ip saddr @banned drop' 'set banned { type ipv4_addr; };')
    iptables-nft -N jail; iptables-nft -A jail -j RETURN; iptables-nft -A INPUT -p tcp -m multiport --dports 80,443 -j jail"
  stays_on "$jails"
  logged=$(obstacles_logged)
  on d1 'for i in $(seq 250); do
    [ ! -e /run/enough ] || break
    nft add element inet t banned { 198.51.100.$i }; iptables-nft -I jail -s 198.51.100.$i -j REJECT; sleep 0.1
  done >/dev/null 2>&1 &'
  for _ in 1 2 3; do through shortcut all_answered $LOW4 $WEB4; on d1 sleep 1; done
  on d1 'touch /run/enough; sleep 1'
  [ "$(obstacles_logged)" = "$logged" ]
  ends_connection "nft add element inet t banned { $LOW4 }"
  stays_on "$jails"
  ends_connection "iptables-nft -I jail -s $LOW4 -j DROP"
}

# The doctor's fix leaves the limit to the SYNs. With "always", a limit only gets a sample.
limits_on_new_connections() {
  trap 'clear_rules; set_shortcut true' EXIT
  local rule
  for rule in "$(nft_input "$TO_WEB ct state new $SLOW drop")" \
    "iptables-nft -A INPUT $IPT_TO_WEB -m conntrack --ctstate NEW $IPT_SLOW -j DROP"; do
    steps_aside 'limit' "$rule"
    on d1 'drover-director --check --strict --config d1-director.yaml' # the rule already applies
    on d1 "drover doctor --config d1-director.yaml --role director | sed -n 's/^firewall-limit: .*Fix: //p' | tee /run/fix"
    on d1 '[ -s /run/fix ]; sh -e /run/fix'
    await 60 has_no_obstacle
    through shortcut all_answered $LOW4 $WEB4
  done
  steps_aside 'a limit' "$(nft_input "$TO_WEB ct state new $SLOW drop")"
  set_shortcut always
  await 60 has_no_obstacle
  through shortcut all_answered $LOW4 $WEB4
  on d1 "sed 's/shortcut: always/shortcut: true/' d1-director.yaml >next.yaml"
  shows d1 '! drover-director --check --strict --config next.yaml 2>&1 || exit' 'ct state new limit rate over .* Fix: nft insert rule'
}

# connections CLIENT VIP prints how many of 8 new connections are answered.
connections() { for _ in $(seq 8); do request "$1" "$2" health -I --connect-timeout 3 2>/dev/null || true; done | grep -c '^HTTP.* 200'; }

# The rules keep the shortcut, and limit each client by itself.
rates_of_the_manual() {
  trap clear_rules EXIT
  set_shortcut true
  stays_on 'nft -f rates.nft'
  clear_rules
  on d1 "sed 's,20/second burst 100,1/hour burst 5,' rates.nft | nft -f -"
  [ "$(connections $LOW4 $WEB4) $(connections $HIGH4 $WEB4) $(connections $LOW6 $WEB6) $(connections $HIGH6 $WEB6)" = '5 5 5 5' ]
}
