# want: 8:27: services[0]: adaptive: dead_band: "10%" is not a whole number between 1 and 50
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: {dead_band: 10%}
