vips: [10.0.0.100]
services:
  - name: web
    address: 10.0.0.100
    port: 80
    scheduler: wrr
    pool: web
    min_servers: 1
    checks: {type: http, timeout: 3s}
    health: {flap_hold: 0s, on_fail: remove}
    drain: {settle: 1s}
  - {name: echo, address: 10.0.0.100, port: 7, pool: web, checks: {type: tcp, timeout: 3s}}
