director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, pool: web, adaptive: true}
  - {name: off, address: 192.0.2.10, port: 81, pool: web, adaptive: false}
  - name: shop
    address: 192.0.2.10
    port: 443
    scheduler: wrr
    pool: shop
    adaptive: {min: 1, max: 1000, dead_band: 50, smoothing: 10m, up: 1, down: 50, stale: 2s}
    real_servers: [10.0.0.11]
  - name: mail
    address: 192.0.2.10
    port: 25
    pool: mail
    adaptive: {up: 2}
