director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: none}]
services: [{name: web, address: 198.51.100.10, port: 80, checks: tcp, real_servers: [10.0.0.11, 10.0.0.12]}]
