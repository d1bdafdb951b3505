# want: 4:5: vips[0]: address: is required
director: {interface: eth0}
vips:
  - {interface: eth1}
services: []
