# want: 3:60: vips[0]: interface: cannot be chosen with announce: none: the VIP is on lo of every director
director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: none, interface: eth1}]
services: []
