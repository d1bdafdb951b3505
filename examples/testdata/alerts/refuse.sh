#!/bin/sh
# Makes the netlink requests of this host's director fail, as a changed security policy would.
for pid in $(pgrep -f 'drover-director --config standalone.yaml'); do
  exec strace -f -qq -o /dev/null -e trace=sendto,sendmsg -e inject=sendto,sendmsg:error=EPERM -p "$pid"
done
