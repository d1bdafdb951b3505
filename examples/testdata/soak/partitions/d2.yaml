director: {interface: eth0}
cluster:
  name: d2
  key_file: cluster.key
  lease: 1s
  longest_lease: 3s # a deaf director is only replaced after its lease, and the lab allows gaps of 5 s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
