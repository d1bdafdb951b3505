# A server needs an agent in the cluster, but no VIP.
pool: web
cluster:
  key_file: cluster.key
  join: [10.0.0.5]
