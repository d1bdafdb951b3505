# A service of all ports: port 0 with persistence, and its servers have port 0 too.
vips: [{address: 192.0.2.10/24, interface: bond0.100}]
services:
  - address: 192.0.2.10
    port: 0
    persistence: {timeout: 744h, netmask: 128.0.0.0}
    real_servers: [10.0.0.11, {address: 10.0.0.12, port: 0}]
