# want: 4:5: vips[0]: address: "2001:db8::10%eth0" has a zone: write the address without %eth0
director: {interface: eth0}
vips:
  - 2001:db8::10%eth0
services: []
