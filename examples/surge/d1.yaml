director: {interface: eth0, shortcut: true}
cluster:
  name: d1
  key_file: cluster.key
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
vips: [{address: 10.0.0.100, other_ports: closed}]
services:
  - name: web
    address: 10.0.0.100
    port: 80
    checks: http
    persistence: 5m
    real_servers: [{name: web1, address: 10.0.0.11}, {name: web2, address: 10.0.0.12}]
  - {name: chat, address: 10.0.0.100, port: 7, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: admin, address: 10.0.0.100, port: 8080, checks: http, clients: {allow: [198.51.100.0/24]}, real_servers: [10.0.0.11]}
