director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: none}]
services:
  - {name: one, address: 198.51.100.10, port: 7, real_servers: [10.0.0.11]}
  - {name: several, address: 198.51.100.10, port: [8, 9], real_servers: [10.0.0.11]}
