# A real server of the distributors' pool. It has no vote, so it only needs the key and addresses to join.
pool: [batch, app]
cluster: {key_file: cluster.key, join: [10.0.0.5, 10.0.0.6]}
