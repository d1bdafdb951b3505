# want: 3:11: bgp: as: "x" is not a whole number between 1 and 4294967294
director: {interface: eth0}
bgp: {as: x, peers: [{address: 10.0.0.1, as: 65000}]}
vips: []
services: []
