# want: 5:34: vips[0]: group: "c" is not one of the groups of the cluster: a, b
director: {interface: eth0}
cluster: {name: d1, key_file: /k, voters: [{name: d1, address: 10.0.0.1}], groups: [a, b]}
vips:
  - {address: 192.0.2.10, group: c}
services: []
