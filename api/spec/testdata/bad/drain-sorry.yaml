# want: 8:56: services[0]: health: sorry_server: drain: is only for real servers: remove the sorry server instead
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    checks: [tcp]
    health: {sorry_server: {address: 10.0.0.99, drain: true}}
    real_servers: [10.0.0.11]
