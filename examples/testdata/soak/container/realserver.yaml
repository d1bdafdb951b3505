pool: web
drain: 2m
cluster: {name: web1, address: 10.0.1.11, key_file: cluster.key, voters: [{name: d1, address: 10.0.0.5}, {name: web1, address: 10.0.1.11, director: false}]}
