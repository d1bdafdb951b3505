# want: 9:37: services[0]: health: hysteresis: 2 is out of range: must be between 0 and 1
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp]
    health: {quorum: 2, hysteresis: 2}
