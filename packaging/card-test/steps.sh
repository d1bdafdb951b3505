# The steps of run.sh. Each one ends at its first failed command.

has_lro() { shows "$1" 'ethtool -k eth0' "^large-receive-offload: $2"; }

# Only vmxnet3 has LRO. A VLAN or ip_forward would turn it off, and hide what this test is for.
default_lro() { if [ "$CARD" = vmxnet3 ]; then has_lro "$1" on; else has_lro "$1" off; fi; }

set_shortcut() {
  local host
  for host in d1 d2; do
    on $host "sed -i 's/shortcut: [a-z]*/shortcut: $1/' $host-director.yaml"
    signal $host director HUP
  done
  for host in d1 d2; do await 60 shows $host "cat /tmp/$host-director.log" 'established flows take the shortcut'; done
}

# sample: print the packets and bytes that the client has sent, and those that d1's IPVS has seen
sample() {
  local packets bytes
  read -r _ _ packets _ bytes _ <<<"$(on d1 "grep '^ *0 ' /proc/net/ip_vs_stats_percpu")"
  echo "$(sed 's/:/ /' /proc/net/dev | awk '$1 == "client" { print $3, $2 }') $((16#$packets)) $((16#$bytes))"
}

# through ipvs|shortcut upload|download CLIENT VIP: transfer the file, and check which path most of its bytes or its ACKs have taken
through() {
  local before after unit=0 path=ipvs
  [ "$2" = download ] || unit=1
  read -r -a before <<<"$(sample)"
  "${@:2}"
  read -r -a after <<<"$(sample)"
  local sent=$((after[unit] - before[unit])) seen=$((after[unit + 2] - before[unit + 2]))
  [ $((2 * seen)) -gt $sent ] || path=shortcut
  [ $path = "$1" ] || { echo "most traffic has taken the path $path: IPVS has seen $seen of $sent"; return 1; }
}

without_shortcut() {
  each_path $WEB4 $WEB6 through ipvs upload
  each_path $WEB4 $WEB6 through ipvs download
}

# Packets that GRO or virtio have merged must keep the shortcut.
with_shortcut() {
  local merged=shortcut
  [ "$CARD" != vmxnet3 ] || merged=ipvs
  set_shortcut true
  each_path $WEB4 $WEB6 through $merged upload
  each_path $WEB4 $WEB6 through shortcut download
}

# Merged packets pass the filters of lists, bans and closed ports, and a ban ends a connection that takes the shortcut.
clients() {
  trap 'on d1 "drover unban 0.0.0.0/0 ::/0; cp /run/open.yaml d1-director.yaml"; signal d1 director HUP' EXIT
  set_shortcut true
  on d1 "cp d1-director.yaml /run/open.yaml
    sed -i -e 's|name: web[46],|& clients: {deny: [198.51.100.0/24, 2001:db8:dead::/48]},|' \
      -e 's|^vips: .$WEB4|vips: [{address: $WEB4, other_ports: closed}|' d1-director.yaml"
  signal d1 director HUP
  await 60 shows d1 'drover save | grep -cE "clients:|other_ports:"' '^3$'
  on d1 'drover ban 203.0.113.0/24 2001:db8:beef::/48'
  each_path $WEB4 $WEB6 upload
  each_path $WEB4 $WEB6 through shortcut download
  ends_connection "drover ban $LOW4"
}

# web2 still responds at its own addresses, so only a check through the VIPs can fail.
checks() {
  trap 'change_vips web2 replace' EXIT
  change_vips web2 delete
  await 120 serves d1 Route 4
  change_vips web2 add
  await 120 serves d1 Route 6
}

# hand_over DIRECTOR CLIENT VIP
hand_over() {
  begin_upload "$2" "$3"
  activate "$1"
  resume_upload
  end_upload
}

handovers() {
  trap 'resume_upload; activate d1' EXIT
  hand_over d2 $LOW4 $WEB4
  hand_over d1 $LOW6 $WEB6
}

# capture in|out: record the client's packets on d1's tap, where "in" is from the guest
capture() {
  tcpdump -Z root -Ulni d1 -Q "$1" "src host $LOW4 and dst host $WEB4" >"$1.log" 2>"$1.err" &
  captures+=($!)
  await 30 grep -q listening "$1.err"
}
has_retransmitted() { [ -n "$(grep -o 'seq [0-9]*' out.log | sort | uniq -c | awk '$1 >= 3')" ]; }
has_merged() { grep -qE 'length ([2-9][0-9]{3}|[0-9]{5})' out.log; }

# The client keeps sending to a frozen director whose lease has ended.
fence() {
  captures=()
  trap 'kill "${captures[@]}" 2>&- || true; resume_upload; ip -n client neighbour flush to $WEB4 nud all; signal d1 director CONT' EXIT
  ip -n client neighbour replace $WEB4 lladdr "$(mac_of 5)" dev eth0
  begin_upload $LOW4 $WEB4
  signal d1 director STOP
  await 180 has_vips d2
  capture in
  capture out
  resume_upload
  await 60 has_retransmitted
  [ "$CARD" = e1000e ] || has_merged # that card gets single segments, and GRO merges them
  has_vips d1
  if grep -m 3 . in.log; then echo "d1 forwards packets after its lease"; return 1; fi
  ip -n client neighbour replace $WEB4 lladdr "$(mac_of 6)" dev eth0
  end_upload
}

spliced() { on l1 'drover status -o wide' | awk '/direct return for/ { n += $5 } END { print n + 0 }'; }

# when_spliced COMMAND...: repeat a transfer until it is spliced. A slow machine relays some, which proves nothing.
when_spliced() {
  local before end=$((SECONDS + 180))
  before=$(spliced)
  while [ $SECONDS -lt $end ]; do
    "$@"
    [ "$(spliced)" = "$before" ] || return 0
  done
  on l1 'drover status -o wide'
  echo "no connection was spliced"
  return 1
}

direct_return() {
  activate d1
  await 180 serves d1 Route 6
  each_path $TLS4 $TLS6 when_spliced upload
  each_path $TLS4 $TLS6 when_spliced download
  has_lro l1 off
  [ "$CARD" != vmxnet3 ] || shows l1 'cat /tmp/l1-realserver.log' 'LRO.* off .*eth0'
}

unchanged_cards() {
  default_lro d1
  default_lro d2
  default_lro s1
}

# IPVS itself rejects packets for a tunnel if LRO has merged them, so there the director can only report that.
tunnel() {
  activate d1
  await 180 serves d1 Tunnel 1
  if [ "$CARD" = vmxnet3 ]; then
    await 60 shows d1 'drover status -o wide' 'large receive offload is enabled on interface eth0'
    shows d1 'drover doctor --config d1-director.yaml --role director --fix' 'next boot turns LRO on again'
    has_lro d1 off
    await 180 promote d1 # the repair resets the link
    await 180 request $LOW4 $TUNNEL health -o /dev/null --max-time 5
  fi
  for client in $LOW4 $HIGH4; do
    upload $client $TUNNEL
    download $client $TUNNEL
  done
}
