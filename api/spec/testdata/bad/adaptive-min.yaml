# want: 8:21: services[0]: adaptive: min: 0 is out of range: must be between 1 and 100
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {min: 0}
