vips: []
cluster:
  key_file: cluster.key
  lease: 3s
  voters:
    - {name: d1, address: 10.0.0.5}
    - {name: d2, address: 10.0.0.6}
    - {name: witness, address: 10.0.0.7, director: false}
