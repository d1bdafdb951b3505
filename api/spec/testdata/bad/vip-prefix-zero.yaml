# want: 4:5: vips[0]: address: prefix length 0 is out of range: must be between 1 and 32
director: {interface: eth0}
vips:
  - 192.0.2.10/0
services: []
