director: {interface: eth0}
cluster:
  key_file: cluster.key
  voters: [{name: lb1, address: 10.0.0.5}, {name: lb2, address: 10.0.0.6}, {name: lb3, address: 10.0.0.7}]
vips: [10.0.0.100, "fd00::100"]
services: []
