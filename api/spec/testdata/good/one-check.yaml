director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, checks: http, real_servers: [10.0.0.11]}
  - {name: shop, address: 192.0.2.10, port: 443, checks: {type: https, verify: false}, real_servers: [10.0.0.11]}
