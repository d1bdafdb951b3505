# want: 4:5: vips[0]: address: "192.0.2.10/33" is not an address with prefix length, such as 192.0.2.10/24 (0 to 32) or 2001:db8::10/64 (0 to 128)
director: {interface: eth0}
vips:
  - 192.0.2.10/33
services: []
