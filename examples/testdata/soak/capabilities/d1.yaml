director: {interface: eth0}
cluster:
  name: d1
  key_file: cluster.key
  lease: 2s
  voters: [{name: d1, address: 10.0.0.5}]
  sync: {enabled: false}
vips: [10.0.0.100, 10.0.0.101]
services:
  - {name: list, address: 10.0.0.100, port: [7, 9], checks: tcp, real_servers: [10.0.0.11]}
  - {name: tunnel, address: 10.0.0.101, port: 7, forwarding: tunnel, checks: tcp, real_servers: [10.0.0.11]}
