# The real server on host h2: another node of the gossip than the director there, so it has another port.
pool: web
cluster:
  name: web2
  address: 10.0.0.6:7947
  key_file: cluster.key
  mode: priority
  voters: [{name: h1, address: 10.0.0.5}, {name: h2, address: 10.0.0.6}]
