# Functions for one virtual machine, and hosts in network namespaces. Nothing has a route to the outside. Source this file in bash, as root.
#
#   this script 192.0.2.2 -- router 10.0.0.1 -- bridge lan -- the machine 10.0.0.11 (eth0 and eth2), a lab kernel 10.0.0.12, and other hosts
if [ -z "${RIG:-}" ]; then # run the script again in namespaces of its own; all processes end with it
  RIG=$(mktemp -d)
  trap 'rm -rf "$RIG"' EXIT
  RIG=$RIG unshare --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
  exit
fi
say() { echo "== $SECONDS s: $*"; }

# Prints the seconds by which await measures.
clock() { echo $SECONDS; }

# await SECONDS COMMAND...: repeat a command until it succeeds
await() {
  local end=$(($(clock) + $1))
  shift
  until "$@" >"$RIG/last" 2>&1; do
    [ "$(clock)" -lt $end ] || { say "timed out: $*"; cat "$RIG/last"; return 1; }
    sleep 1
  done
}

# host NAME BRIDGE ADDRESS [GATEWAY]
host() {
  mkdir -p "$RIG/$1"/{run,lib}
  ip netns add "$1"
  ip link add "$1" up master "$2" type veth peer name eth0 netns "$1"
  at "$1" sh -ec "ip link set lo up; ip link set eth0 up; ip address add $3/24 dev eth0; ${4:+ip route add default via $4}"
}

# at NAME COMMAND...: run a command on a host
at() {
  ip netns exec "$1" sh -ec 'mount --bind "$0/lib" /var/lib; mount --bind "$0/run" /run; mount -t bpf bpf /sys/fs/bpf; exec "$@"' "$RIG/$1" "${@:2}"
}

network() {
  mount -t tmpfs tmpfs /run
  for bridge in lan wan rig; do ip link add $bridge up type bridge mcast_snooping 0; done
  ip address add 10.9.0.1/24 dev rig
  host router lan 10.0.0.1
  ip link add uplink up master wan type veth peer name eth1 netns router
  at router sh -ec 'ip link set eth1 up; ip address add 192.0.2.1/24 dev eth1; sysctl -q net.ipv4.ip_forward=1'
  ip address add 192.0.2.2/24 dev wan
  ip route add 10.0.0.0/16 via 192.0.2.1
  sysctl -q net.ipv4.conf.all.arp_ignore=1
}

boot() {
  local i=0 nics=() accel=tcg
  if [ -w /dev/kvm ] && grep -qwE 'vmx|svm' /proc/cpuinfo; then accel=kvm; fi
  for bridge in lan rig lan; do
    ip tuntap add tap$i mode tap
    ip link set tap$i master $bridge up
    nics+=(-netdev "tap,id=e$i,ifname=tap$i,script=no,downscript=no" -device "virtio-net-pci,id=eth$i,netdev=e$i,mac=52:54:00:00:01:0$i,romfile=")
    i=$((i + 1))
  done
  local options=(root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 no_timer_check tsc=reliable mitigations=off cryptomgr.notests
    systemd.{ssh_auto=no,getty_auto=no,default_timeout_start_sec=600,hostname=m1}
    systemd.mask={apparmor,ldconfig,systemd-journal-catalog-update,e2scrub_reap}.service) # these only cost time
  # With less than half a core, an emulated director cannot keep its lease.
  nice -n -5 qemu-system-x86_64 -accel $accel -m 1536 -nodefaults -display none "${nics[@]}" -device virtio-rng-pci -daemonize \
    -drive "file=$IMAGE/disk.raw,format=raw,if=virtio,snapshot=on" -kernel "$IMAGE/vmlinuz" -initrd "$IMAGE/initrd.img" \
    -append "${options[*]}" -serial "file:$RIG/console" -monitor "unix:$RIG/monitor,server,nowait"
  await 1200 vm true
}

# vm COMMANDS: run shell commands in the machine
vm() {
  ssh -F none -i "$IMAGE/key" -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o BatchMode=yes \
    -o ConnectTimeout=30 -o KexAlgorithms=curve25519-sha256 -o ServerAliveInterval=10 -o ServerAliveCountMax=12 \
    -o ControlMaster=auto -o "ControlPath=$RIG/ssh" -o ControlPersist=1h root@10.9.0.11 "set -e; $*"
}

monitor() { echo "$*" | socat - "unix-connect:$RIG/monitor" >/dev/null; }

# install_package DEB: emulation is slow at decompressing and at SSH, so this avoids both
install_package() {
  dpkg-deb -R "$1" "$RIG/package"
  dpkg-deb -Znone -b "$RIG/package" "$RIG/drover.deb" >/dev/null
  rm -r "$RIG/package"
  socat -u "OPEN:$RIG/drover.deb" TCP-LISTEN:9000,bind=10.9.0.1,reuseaddr &
  await 60 vm 'cat </dev/tcp/10.9.0.1/9000 >/tmp/drover.deb'
  vm 'dpkg -i /tmp/drover.deb'
}

# lab_director FILE: run a director on a lab kernel, because this host may lack IPVS and VLANs. "at router drover" reaches its socket.
# That kernel is also the gateway 10.0.5.1 of VLAN 5.
lab_director() {
  ip tuntap add lab mode tap
  ip link set lab master lan up
  drover lab exec --memory 512 --timeout 2h --tap lab --module 8021q --share "$RIG" -- sh -ec '
    ip link set vec0 name eth0 up; ip address add 10.0.0.12/24 dev eth0; ip route add default via 10.0.0.1
    ip link add link eth0 name eth0.5 up type vlan id 5; ip address add 10.0.5.1/24 dev eth0.5
    sysctl -q net.ipv4.ip_forward=1 net.ipv4.neigh.eth0/5.base_reachable_time_ms=3600000
    socat TCP-LISTEN:9001,fork UNIX:/run/drover/director.sock &
    exec "$0" --config "$1"' "$B/drover-director" "$1" </dev/null >"$RIG/director2.log" 2>&1 &
  at router sh -ec 'ip route add 10.0.5.0/24 via 10.0.0.12; mkdir /run/drover'
  at router socat UNIX-LISTEN:/run/drover/director.sock,fork TCP:10.0.0.12:9001 2>/dev/null &
}
