# want: 8:13: services[0]: health: requires checks or a pool, for example checks: [tcp]
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    health: {on_fail: remove}
