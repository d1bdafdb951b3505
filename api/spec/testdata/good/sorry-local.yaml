# The active director itself answers while no real server can: by a word, by the address that keepalived and ldirectord take for it,
# and where the real servers are behind masquerading.
director: {interface: eth0}
vips: [192.0.2.10, "2001:db8::10"]
services:
  - {address: 192.0.2.10, port: 80, real_servers: [10.0.0.11], checks: [tcp], health: {sorry_server: local}}
  - {address: 192.0.2.10, port: 81, real_servers: [10.0.0.11], checks: [tcp], health: {sorry_server: 127.0.0.1}, forwarding: masquerade}
  - {address: "2001:db8::10", port: 80, real_servers: ["fd00::11"], checks: [tcp], health: {sorry_server: {address: local}}}
