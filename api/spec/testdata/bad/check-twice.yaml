# want: 8:19: services[0]: checks[1] ("tcp"): is a duplicate
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp, {type: tcp}]
