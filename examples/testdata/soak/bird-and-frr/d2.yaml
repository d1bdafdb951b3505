# One of two directors for anycast VIPs, behind a router with bird and one with FRR. The IPv6 VIP is advertised in sessions
# over IPv6.
director: {interface: eth0}
cluster:
  name: d2
  key_file: cluster.key # the lab makes it
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}]
bgp:
  as: 65001
  peers: [{address: 10.0.0.1, as: 65000}, {address: 10.0.0.2, as: 65000}, {address: "fd00::1", as: 65000}, {address: "fd00::2", as: 65000}]
vips: [{address: 198.51.100.10, announce: bgp}, {address: 198.51.100.11, announce: bgp}, {address: "2001:db8:100::10", announce: bgp}]
services:
  - {name: web, address: 198.51.100.10, port: 80, checks: [tcp], real_servers: [10.0.0.11, 10.0.0.12], health: {panic_threshold: 100}}
  - {name: web6, address: "2001:db8:100::10", port: 80, checks: [tcp], real_servers: ["fd00::11", "fd00::12"], health: {panic_threshold: 99}}
  - {name: echo, address: 198.51.100.10, port: 7, checks: [tcp], real_servers: [10.0.0.11, 10.0.0.12], health: {panic_threshold: 100}}
  - {name: echo6, address: "2001:db8:100::10", port: 7, checks: [tcp], real_servers: ["fd00::11", "fd00::12"], health: {panic_threshold: 99}}
  - {name: shop, address: 198.51.100.11, port: 8080, checks: [tcp], real_servers: [10.0.0.11], health: {sorry_server: 10.0.0.12}}
