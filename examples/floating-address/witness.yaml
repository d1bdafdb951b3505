vips: [] # a witness only votes
cluster:
  name: witness
  key_file: cluster.key
  voters:
    - {name: lb1, address: 10.0.0.5}
    - {name: lb2, address: 10.0.0.6}
    - {name: witness, address: 10.0.0.7, director: false}
