director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: none}]
services: [{name: web, address: 198.51.100.10, port: 80, real_servers: [10.0.0.11]}]
