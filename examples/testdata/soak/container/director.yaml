# The server votes, so that the director knows it before it becomes active.
director: {interface: eth0}
cluster: {name: d1, key_file: cluster.key, voters: [{name: d1, address: 10.0.0.5}, {name: web1, address: 10.0.1.11, director: false}]}
vips: [10.0.0.100]
services:
  - {name: echo, address: 10.0.0.100, port: [7, 8], pool: web, forwarding: tunnel, checks: tcp}
