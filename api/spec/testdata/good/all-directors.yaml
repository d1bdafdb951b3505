# VIPs that all directors serve: of their services some defaults differ, and can be written all the same.
director: {interface: eth0}
vips: [{address: 198.51.100.10, announce: none}, {address: "2001:db8::10", announce: none}, 192.0.2.10]
services:
  - {address: 198.51.100.10, port: 80, checks: [tcp], real_servers: [10.0.0.11]}
  - {address: 198.51.100.10, port: 81, checks: [tcp], health: {on_fail: remove}, real_servers: [10.0.0.11]}
  - {address: 198.51.100.10, port: 82, scheduler: rr, pool: web}
  - {address: "2001:db8::10", port: 80, scheduler: mh, scheduler_flags: [mh-port], real_servers: ["fd00::11"]}
  - {address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}
