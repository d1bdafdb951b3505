# want: 4:5: vips[0]: address: :: is an unspecified address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips:
  - "::"
services: []
