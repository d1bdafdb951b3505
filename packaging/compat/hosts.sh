# Sourced by the scripts that check stored data with several hosts, which are network namespaces on the bridge "switch".
exec 3>&2
fail() { { echo "FAIL: $*"; tail ./*.log; } >&3; exit 1; }

# await TEXT COMMAND... fails with TEXT unless the command succeeds within a minute.
await() {
  local end=$((SECONDS + 60))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "$1"
    sleep 0.5
  done
}

add_host() {
  ip netns add "$1"
  ip link add "$1" up master switch type veth peer name eth0 netns "$1"
  ip -n "$1" link set lo up
  ip -n "$1" link set eth0 up
  ip -n "$1" address add "$2/24" dev eth0
  ip -n "$1" address add "fd00::${2##*.}/64" dev eth0 nodad
}
