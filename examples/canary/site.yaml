vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: wrr, pool: blue, min_servers: 1, checks: {type: http, timeout: 3s}}
  - {name: echo, address: 10.0.0.100, port: 7, scheduler: wrr, pool: blue, min_servers: 1, checks: {type: tcp, timeout: 3s}}
