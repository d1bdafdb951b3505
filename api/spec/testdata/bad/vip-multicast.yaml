# want: 4:5: vips[0]: address: 224.0.0.18 is a multicast address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips:
  - 224.0.0.18
services: []
