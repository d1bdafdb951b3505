# What it serves is in site.yaml, too.
cluster:
  name: l2-distributor
  address: 10.0.0.12:7947
  key_file: cluster.key
  lease: 3s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: s3, address: 10.0.0.23, director: false}]
