#!/bin/sh -e
# Runs two directors in the lab's kernel. Port 7000 of each forwards to its socket, and a connection to port 7001 cuts its cable.
ip link add lan up type bridge
ip link set vec0 up master lan
for n in 5 6; do
  ip netns add d$n
  ip link add d$n up master lan type veth peer name eth0 netns d$n
  printf '%s\n' 'link set lo up' 'link set eth0 up' "address add 10.0.0.$n/24 dev eth0" 'route add default via 10.0.0.2' | ip -n d$n -b -
  ip netns exec d$n sh -ec "mount -t tmpfs none /var/lib; mount -t tmpfs -o mode=755 none /run
    socat TCP-LISTEN:7000,fork UNIX:/run/drover/director.sock &
    socat TCP-LISTEN:7001 'EXEC:ip link set eth0 down' &
    exec drover-director --config d$n.yaml" &
done
wait
