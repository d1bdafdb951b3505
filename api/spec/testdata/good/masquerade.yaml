# Only masquerading changes ports; one host may then be two servers.
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    forwarding: masquerade
    real_servers: [{address: 10.0.0.11, port: 8080}, {address: 10.0.0.11, port: 8081}]
  - fwmark: 2
    forwarding: masquerade
    real_servers: [{address: 10.0.0.11, port: 8080}]
