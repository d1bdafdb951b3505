# want: 2:42: cluster: lease: "400" has no unit: write 400ms, between 100ms and 1m0s
cluster: {name: d1, key_file: /k, lease: 400, voters: [{name: d1, address: 10.0.0.1}]}
