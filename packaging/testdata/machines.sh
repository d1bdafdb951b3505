# Functions for machines in a lab's kernel, each with a fresh Debian and systemd as its first process. Source this file in "drover lab exec".
# $share/root is the initial root directory of all machines.

# The root directory of a lab is a chroot. As on a real host, it must be the root of the mount namespace: otherwise "runc exec" ends up
# outside its container, and /proc shows wrong paths for units with their own mounts. This runs the script again after moving it there.
if [ -z "$MOVED" ]; then
  cd /
  MOVED=1 exec unshare --mount nsenter --target $$ --mount --wd sh -c 'mount -nc --move . / && exec chroot . sh "$@"' sh "$0" "$@"
fi

prepare() {
  mkdir -p /run/machines
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  echo "+cpu +memory +pids" >/sys/fs/cgroup/cgroup.subtree_control 2>/dev/null || true
  ip link add lan type bridge
  ip link set lan up
}

# plug NAME ADDRESS: connect a host to the network
plug() {
  ip netns add "$1"
  ip link add "$1" type veth peer name eth0 netns "$1"
  ip link set "$1" master lan up
  ip -n "$1" link set lo up
  ip -n "$1" address add "$2/24" dev eth0
  ip -n "$1" link set eth0 up
}

# start NAME: boot a machine on a connected host
start() {
  dir=/run/machines/$1
  mkdir -p "$dir" "/sys/fs/cgroup/$1"
  mount -t tmpfs -o size=1G tmpfs "$dir"
  mkdir "$dir/upper" "$dir/work" "$dir/root"
  mount -t overlay -o "lowerdir=$share/root,upperdir=$dir/upper,workdir=$dir/work" overlay "$dir/root"
  # A persistent journal would take most of the boot time.
  mkdir "$dir/root/etc/systemd/journald.conf.d"
  printf '[Journal]\nStorage=volatile\n' >"$dir/root/etc/systemd/journald.conf.d/volatile.conf"
  cp "$share/init.sh" "$dir/init.sh"
  boot "$1"
}

# boot NAME: run systemd on a machine, also after it has shut down
boot() {
  dir=/run/machines/$1
  find "/sys/fs/cgroup/$1" -depth -type d -exec rmdir {} +
  mkdir "/sys/fs/cgroup/$1"
  sh -c 'echo $$ >"/sys/fs/cgroup/$1/cgroup.procs"
    exec ip netns exec "$1" unshare --mount --pid --uts --ipc --cgroup --fork sh "$2/init.sh" "$1" "$2/root"' sh "$1" "$dir" >"$share/$1.log" 2>&1 &
  echo $! >"$dir/unshare"
}

# synchronise NAME HOST ADDRESS: synchronise the clock of a machine with a host. All machines share the clock of the kernel.
synchronise() {
  rm -f "$share/root/dev/shm/chronyd.pid"
  ip netns exec "$2" chroot "$share/root" chronyd -x -d -u root 'local stratum 1' 'allow all' 'cmdport 0' 'bindcmdaddress /' 'pidfile /dev/shm/chronyd.pid' >"$share/time.log" 2>&1 &
  echo "server $3 iburst" >"/run/machines/$1/root/etc/chrony/sources.d/lab.sources"
  on "$1" systemctl start chrony
}

# started NAME: wait until a machine has booted
started() {
  for try in $(seq 900); do
    if [ "$(on "$1" systemctl is-active basic.target 2>/dev/null)" = active ]; then return; fi # before systemd runs, other systemctl commands succeed without effect
    sleep 0.2
  done
  echo "$1 does not start:"
  cat "$share/$1.log"
  exit 1
}

# on NAME COMMAND...: run a command on a machine
on() {
  pid=$(pgrep -P "$(cat "/run/machines/$1/unshare")") || return
  shift
  nsenter --target "$pid" --root --wd --mount --uts --ipc --net --pid --cgroup -- env -i HOME=/root LANG=C.UTF-8 \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "$@"
}

# deliver RELEASE NAME: copy one of the two versions of the package to /tmp on a machine
deliver() {
  on "$2" sh -c 'rm -f /tmp/drover*.deb'
  for f in "$share/$1"/drover_*.deb; do on "$2" sh -c 'cat >"$1"' sh "/tmp/${f##*/}" <"$f"; done
}

# install_release RELEASE NAME [FLAG]: deliver that version and install it, with a flag for apt-get
install_release() {
  deliver "$1" "$2"
  last_lines 8 on "$2" sh -c "apt-get install -y ${3:-} /tmp/drover_*_amd64.deb"
}

# all_in: all three real servers are in service; on a busy machine, one may be marked down for some time.
all_in() { on one sh -c 'test "$(drover service list web | grep -cE ":80 +in ")" = 3'; }
