director: {interface: eth0}
vips: [10.0.0.100, "fd00::100"]
services:
  - &tunnel {name: ipip-6in4, address: "fd00::100", port: 7, forwarding: tunnel, checks: tcp, real_servers: [10.0.1.11]}
  - {<<: *tunnel, name: ipip-4in4, address: 10.0.0.100}
  - {<<: *tunnel, name: gue-4in6, address: 10.0.0.100, port: 8, tunnel: &gue {type: gue, port: 6080, checksum: remote}, real_servers: ["fd01::12"]}
  - {<<: *tunnel, name: gue-6in4, port: 8, tunnel: *gue, real_servers: [10.0.1.12]}
  - {<<: *tunnel, name: gre-4in6, address: 10.0.0.100, port: 9, tunnel: &gre {type: gre, checksum: true}, real_servers: ["fd01::13"]}
  - {<<: *tunnel, name: gre-6in4, port: 9, tunnel: *gre, real_servers: [10.0.1.13]}
  - {<<: *tunnel, name: by-hand, address: 10.0.0.100, port: 10, real_servers: [10.0.1.14]}
