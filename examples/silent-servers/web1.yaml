# The agent gets the VIPs of the services with "pool: web".
pool: web
cluster:
  name: web1
  address: 10.0.0.11
  key_file: cluster.key
  voters: [{name: d1, address: 10.0.0.5}]
