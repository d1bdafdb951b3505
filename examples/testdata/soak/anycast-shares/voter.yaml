pool: blue
cluster:
  key_file: cluster.key
  lease: 3s # so that even on a busy machine, roles only change as described in lab.yaml
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: blue1, address: 10.0.0.11, director: false}]
