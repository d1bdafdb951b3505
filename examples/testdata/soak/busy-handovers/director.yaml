director: {interface: eth0}
cluster:
  key_file: cluster.key
  lease: 3s
  voters:
    - {name: d1, address: 10.0.0.5}
    - {name: d2, address: 10.0.0.6}
    - {name: witness, address: 10.0.0.7, director: false}
vips: [10.0.0.100]
services:
  - {name: short, address: 10.0.0.100, port: 7, real_servers: [10.0.0.11]}
  - {name: long, address: 10.0.0.100, port: 8, real_servers: [10.0.0.11]}
