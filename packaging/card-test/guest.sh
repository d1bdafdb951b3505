# Functions for one guest with several cards. Each card is a host of its own, in a network namespace. Source this file after
# machine-test/rig.sh.

mac_of() { printf '02:00:00:00:00:%02d' "$1"; }

# addresses NUMBER: print the commands of ip for a host. Clients have low addresses in the servers' subnets, and high ones in two others.
addresses() {
  printf '%s\n' 'link set lo up' 'link set eth0 up' "address add 10.0.0.$1/24 dev eth0" "address add fd00::$1/64 dev eth0 nodad" \
    'route add 192.0.2.0/24 dev eth0' 'route add 2001:db8:ff00::/64 dev eth0'
}

# outside NAME NUMBER: add a host with a veth outside the guest
outside() {
  ip netns add "$1"
  ip link add "$1" up master lan type veth peer name eth0 netns "$1"
  addresses "$2" | ip -n "$1" -batch -
}

# boot DEVICE NAME:NUMBER...: start the guest with the directory site, and a card for each host. The taps have the names of the hosts.
boot() {
  local device=$1 host cards=() line
  shift
  for host; do
    ip tuntap add "${host%:*}" mode tap vnet_hdr
    ip link set "${host%:*}" master lan up
    cards+=(-netdev "tap,id=${host%:*},ifname=${host%:*},script=no,downscript=no"
      -device "$device,netdev=${host%:*},romfile=,mac=$(mac_of "${host#*:}")")
  done
  cp "$here/init" .
  find init site | cpio -o -H newc --quiet | cat "$IMAGE/system.cpio" - >initrd
  mkfifo shell.in shell.out
  exec 8<>shell.out 9<>shell.in
  # The clock of the busy guest counts instructions. With the real time, a loaded machine misses the 20 ms for a splice nearly always.
  qemu-system-x86_64 -accel tcg -cpu Westmere -icount shift=0 -m 1536 -display none -no-reboot "${cards[@]}" \
    -kernel "$IMAGE/vmlinuz" -initrd initrd -serial file:console.log -serial pipe:shell \
    -append 'console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable clocksource=tsc' </dev/null &
  read -r -t 600 -u 8 line
  [ "$line" = ready ]
  for host; do add_host "${host%:*}" "${host#*:}"; done
}

add_host() {
  guest "unshare -n -m -u sh -ec 'hostname $1; mount -t tmpfs none /run; mount -t sysfs none /sys; mount -t bpf none /sys/fs/bpf
      echo \$\$ >/tmp/$1.pid; exec sleep 1d' >/dev/null &
    until [ -s /tmp/$1.pid ]; do sleep 0.1; done
    ip link set \$(grep -l $(mac_of "$2") /sys/class/net/*/address | cut -d / -f 5) netns \$(cat /tmp/$1.pid) name eth0"
  on "$1" "ip -batch - <<<'$(addresses "$2")'"
}

# guest COMMAND: run a command in the guest
guest() {
  local line number=$SRANDOM
  echo "$number $(base64 -w 0 <<<"$*")" >&9
  while IFS= read -r -t 180 -u 8 line; do
    [[ $line != *"command $number ended with "* ]] || return "${line##* }"
    echo "$line"
  done
  echo "the guest has not completed: $*" >&2
  return 1
}

# The timers of the daemons follow the guest's clock, which is many times slower than this host's while the guest is busy.
clock() { guest 'read -r seconds _ </proc/uptime; echo ${seconds%.*}'; }

# on HOST COMMAND: run a command on a host of the guest, in the directory site
on() { guest "nsenter -t \$(cat /tmp/$1.pid) -n -m -u bash -ec $(printf %q "cd /site; ${*:2}")"; }

# shows HOST COMMAND PATTERN: succeed if a line of the command's output matches, whatever its exit status
shows() {
  local output
  output=$(on "$1" "$2") || true
  grep -qE -- "$3" <<<"$output" || { printf '%s\n' "$output" "no line of '$2' on $1 matches: $3"; return 1; }
}

# start HOST PROGRAM [ARGUMENT...]: start a daemon with the file HOST-PROGRAM.yaml
start() { on "$1" "drover-$2 --config $1-$2.yaml ${*:3} >/tmp/$1-$2.log 2>&1 & echo \$! >/run/$2.job"; }

# signal HOST PROGRAM SIGNAL
signal() { on "$1" "kill -$3 \$(cat /run/$2.job)"; }
