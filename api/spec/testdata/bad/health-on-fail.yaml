# want: 9:23: services[0]: health: on_fail: "weight0" is not one of: remove, remove_if_lost, weight_0
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp]
    health: {on_fail: weight0}
