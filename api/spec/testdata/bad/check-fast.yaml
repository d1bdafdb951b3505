# want: 8:55: services[0]: checks[0] ("tcp"): fast_interval: 2s is above the interval: must be between 20ms and 1s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, interval: 1s, fast_interval: 2s}]
