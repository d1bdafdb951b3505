# want: 8:15: services[0]: adaptive: "cpu" is neither true nor false
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    adaptive: cpu
