#!/bin/sh
# netlink.sh FAULT injects a fault of strace into the netlink requests of this host's director.
for pid in $(pgrep -f 'drover-director --config standalone.yaml'); do
  exec strace -f -qq -o /dev/null -e trace=sendto,sendmsg -e inject=sendto,sendmsg:"$1" -p "$pid"
done
