# want: 4:5: vips[0]: address: 192.0.2.255/24 is the broadcast address of its network: must be the address of a host in it
director: {interface: eth0}
vips:
  - 192.0.2.255/24
services: []
