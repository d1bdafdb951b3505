# want: 4:5: vips[0]: address: 192.0.2.0/24 is a whole network: must be the address of a host in it
director: {interface: eth0}
vips:
  - 192.0.2.0/24
services: []
