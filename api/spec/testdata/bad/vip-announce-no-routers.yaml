# want: 3:43: vips[0]: announce: bgp requires the routers in this director's own file, such as bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: bgp}]
services: []
