cluster: {name: edge, address: 10.0.0.8, key_file: cluster.key, lease: 3s, join: [10.0.0.5]}
