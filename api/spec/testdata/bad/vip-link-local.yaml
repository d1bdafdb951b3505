# want: 4:5: vips[0]: address: fe80::10 is a link-local address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips:
  - fe80::10
services: []
