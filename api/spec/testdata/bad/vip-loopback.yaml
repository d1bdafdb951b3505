# want: 4:5: vips[0]: address: 127.0.0.1 is a loopback address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips:
  - 127.0.0.1
services: []
