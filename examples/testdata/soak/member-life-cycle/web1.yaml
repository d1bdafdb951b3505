pool: web
drain: 2m
cluster: {name: web1, key_file: cluster.key, lease: 3s, join: [10.0.0.5]}
