director: {interface: eth0}
vips: [192.0.2.10, 2001:db8::10]
services:
  - {address: 192.0.2.10, port: 80, persistence: 300s, real_servers: [10.0.0.11, 10.0.0.12]}
  - {address: "2001:db8::10", port: 80, forwarding: tunnel, tunnel: gre, real_servers: ["fd00::11"]}
  - {fwmark: 1, real_servers: [10.0.0.11]}
