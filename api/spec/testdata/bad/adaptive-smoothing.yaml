# want: 8:27: services[0]: adaptive: smoothing: 100ms is out of range: must be between 1s and 10m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {smoothing: 100ms}
