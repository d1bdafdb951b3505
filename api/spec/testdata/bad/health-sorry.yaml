# want: 9:57: services[0]: health: sorry_server: weight: 0 would disable it: must be between 1 and 65535
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp]
    health: {sorry_server: {address: 10.0.0.99, weight: 0}}
