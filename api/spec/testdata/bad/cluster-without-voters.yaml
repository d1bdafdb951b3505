# want: 2:10: cluster: voters: is required: the directors, and a third node if there are two, each with name and address
cluster: {name: d1, key_file: /k}
