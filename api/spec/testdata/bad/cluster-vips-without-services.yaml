# want: 1:1: services: is required: write services: [] if there are none
cluster: {name: d1, key_file: /k, voters: [{name: d1, address: 10.0.0.1}]}
vips: []
