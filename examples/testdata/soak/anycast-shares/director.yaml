director: {interface: eth0}
cluster:
  key_file: cluster.key # the lab makes it
  lease: 3s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: blue1, address: 10.0.0.11, director: false}]
