# want: 3:18: vips[0]: address: 198.51.100.10/24 has a prefix length: with announce: none write only the address, which is advertised to routers
director: {interface: eth0}
vips: [{address: 198.51.100.10/24, announce: none}]
services: []
