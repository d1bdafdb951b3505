# want: 8:23: services[0]: adaptive: stale: 1s is out of range: must be between 2s and 10m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {stale: 1s}
