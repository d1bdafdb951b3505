vips: [10.0.0.100, 10.0.0.101, 198.51.100.10]
cluster:
  key_file: cluster.key
  lease: 1s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
