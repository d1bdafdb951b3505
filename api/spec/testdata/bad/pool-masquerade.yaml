# want: 5:43: services[0]: pool: requires forwarding: direct or tunnel, not masquerade
vips: [192.0.2.10]
director: {interface: eth0}
services:
  - {address: 192.0.2.10, port: 80, pool: web, forwarding: masquerade}
