# want: 4:5: vips[0]: address: "192.0.2.256" is not an IPv4 or IPv6 address
director: {interface: eth0}
vips:
  - 192.0.2.256
services: []
