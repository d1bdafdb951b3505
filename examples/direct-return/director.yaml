director: {interface: eth0}
cluster:
  key_file: cluster.key
  voters: [{name: d1, address: 10.0.0.5}]
