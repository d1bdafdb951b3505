# want: 8:35: services[0]: checks[0] ("tcp"): timeout: "2" has no unit: write 2s, between 10ms and 1m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, timeout: 2}]
