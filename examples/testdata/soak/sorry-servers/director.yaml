director: {interface: eth0}
vips: [10.0.0.100, "fd00::100"]
services:
  - {name: web, address: 10.0.0.100, port: 80, checks: http, health: {sorry_server: 10.0.0.99}, real_servers: [10.0.0.11]}
  - {name: web6, address: "fd00::100", port: 80, checks: http, health: {sorry_server: "fd00::99"}, real_servers: ["fd00::11"]}
  - {name: dns, address: 10.0.0.100, port: 53, protocol: udp, checks: {type: http, port: 80}, health: {sorry_server: 10.0.0.99}, real_servers: [10.0.0.11]}
  - {name: own, address: 10.0.0.100, port: 81, checks: {type: http, port: 80}, health: {sorry_server: 10.0.0.5}, real_servers: [10.0.0.11]}
