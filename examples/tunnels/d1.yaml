director: {interface: eth0}
cluster:
  name: d1
  key_file: cluster.key # the lab makes it
  lease: 1s # preemption waits after a stall of half a lease, which a busy lab would cause with the default
  priority: 150
  preempt: true
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.1.11, director: false}]
