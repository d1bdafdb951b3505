# The director on host h2. Two hosts cannot have both safety and availability: with "mode: priority" they are as VRRP
# is, and if they are partitioned, both are active. A witness on a third host makes them safe.
director: {interface: eth0}
cluster:
  name: h2
  key_file: cluster.key # the lab makes it
  mode: priority
  priority: 50
  voters: [{name: h1, address: 10.0.0.5}, {name: h2, address: 10.0.0.6}]
vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, pool: web}
  - {name: echo, address: 10.0.0.100, port: 7, scheduler: rr, pool: web}
