director: {interface: eth0}
cluster:
  name: d2
  key_file: cluster.key
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: app2, address: 10.0.0.12, director: false}]
