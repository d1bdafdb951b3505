# want: 8:36: services[0]: checks[0] ("tcp"): interval: 1ms is out of range: must be between 20ms and 1h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, interval: 1ms}]
