# want: 8:15: services[0]: adaptive: requires a pool, because the agents of its members measure the load
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    adaptive: true
