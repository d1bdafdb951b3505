# want: 2:41: cluster: mode: "vrrp" is not one of: lease, priority
cluster: {name: d1, key_file: /k, mode: vrrp, voters: [{name: d1, address: 10.0.0.1}]}
