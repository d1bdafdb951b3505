# want: 8:21: services[0]: adaptive: max: 99 is out of range: must be between 100 and 1000
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {max: 99}
