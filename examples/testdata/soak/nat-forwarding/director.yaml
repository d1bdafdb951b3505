director: {interface: eth0, reconcile_interval: 1s}
vips: [192.0.2.100, "2001:db8::100", {address: 10.0.0.1/24, interface: eth1}]
services:
  - {name: web, address: 192.0.2.100, port: 80, forwarding: masquerade, checks: http, real_servers: [10.0.0.11]}
