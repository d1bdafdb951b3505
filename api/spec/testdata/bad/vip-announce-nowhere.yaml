# want: 2:43: vips[0]: announce: none requires director: interface, the interface on which packets for the VIP arrive
vips: [{address: 198.51.100.10, announce: none}]
services: []
