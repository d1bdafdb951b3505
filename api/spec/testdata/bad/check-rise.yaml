# want: 8:32: services[0]: checks[0] ("tcp"): rise: 0 is out of range: must be between 1 and 100
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, rise: 0}]
