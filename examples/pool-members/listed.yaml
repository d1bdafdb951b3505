# The same servers as in site.yaml, without their pool.
vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, checks: {type: http, timeout: 3s}, min_servers: 1, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: echo, address: 10.0.0.100, port: 7, checks: {type: tcp, timeout: 3s}, forwarding: tunnel, real_servers: [10.0.0.11, 10.0.0.12]}
