director: {interface: eth0}
cluster: {name: d1, key_file: cluster.key, lease: 3s, voters: [{name: d1, address: 10.0.0.5}]}
