# want: 8:16: services[0]: adaptive: unknown field "minimum": expected one of: min, max, dead_band, smoothing, up, down, stale
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {minimum: 10}
