# want: 7:55: services[0]: real_servers[0] ("10.0.0.11"): drain: then: "delete" is not one of: keep, remove
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [{address: 10.0.0.11, drain: {then: delete}}]
