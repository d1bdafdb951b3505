# want: 7:57: services[0]: real_servers[0] ("10.0.0.11"): drain: settle: 100ms is out of range: must be between 1s and 1h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [{address: 10.0.0.11, drain: {settle: 100ms}}]
