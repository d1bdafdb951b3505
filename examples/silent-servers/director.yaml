# One director, which keeps the specification that "drover apply" gave it.
director: {interface: eth0}
cluster:
  name: d1
  key_file: cluster.key # the lab makes it
  voters: [{name: d1, address: 10.0.0.5}]
