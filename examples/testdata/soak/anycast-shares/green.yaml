pool: green
cluster: {key_file: cluster.key, join: [10.0.0.5, 10.0.0.6]}
