director: {interface: eth0, reconcile_interval: 1s}
vips: [192.0.2.100]
services:
  - {name: web, address: 192.0.2.100, port: [80, 443], forwarding: masquerade, checks: http, real_servers: [10.0.0.11]}
