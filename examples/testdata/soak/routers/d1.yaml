# The director of site A, with a router in another AS, one in its own, and an unnumbered one.
director: {interface: eth0}
bgp:
  as: 65001
  communities: ["65001:1", "4200000000:1:2"]
  peers:
    - {address: 10.0.1.1, as: 65010, local_address: 10.0.1.55, hold_time: 12s, dual_stack: true, communities: ["65010:80"]}
    - {address: 10.0.2.1, as: 65001, ttl_security: true}
    - {interface: eth2, as: 65020}
  advertisements: [{vips: [198.51.100.11], preference: 200, peers: [10.0.2.1, eth2]}]
vips:
  - {address: 198.51.100.10, announce: bgp}
  - {address: 198.51.100.11, announce: bgp}
  - {address: "2001:db8:100::10", announce: bgp}
services:
  - {name: web, address: 198.51.100.10, port: 80, checks: [tcp], real_servers: [10.0.1.11], health: {panic_threshold: 99}}
  - {name: api, address: 198.51.100.11, port: 80, checks: [tcp], real_servers: [10.0.1.11]}
  - {name: web6, address: "2001:db8:100::10", port: 80, checks: [tcp], real_servers: ["fd00:1::11"]}
