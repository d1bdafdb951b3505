# want: 7:59: services[0]: real_servers[0] ("10.0.0.11"): drain: deadline: 200h is out of range: must be between 0s and 168h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [{address: 10.0.0.11, drain: {deadline: 200h}}]
