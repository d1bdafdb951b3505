# want: 3:43: vips[0]: announce: "ospf" is not one of: arp, bgp, none
director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: ospf}]
services: []
