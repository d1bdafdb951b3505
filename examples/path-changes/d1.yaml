director: {interface: eth0}
cluster:
  name: d1
  key_file: cluster.key # the lab makes it
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
