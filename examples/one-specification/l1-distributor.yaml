# What it serves is in site.yaml, too.
cluster:
  name: l1-distributor
  address: 10.0.0.11:7947
  key_file: cluster.key
  join: [10.0.0.5, 10.0.0.6]
