# want: 2:82: cluster: voters[1]: name: "d1" is already a voter in line 2
cluster: {name: d1, key_file: /k, voters: [{name: d1, address: 10.0.0.1}, {name: d1, address: 10.0.0.2}]}
