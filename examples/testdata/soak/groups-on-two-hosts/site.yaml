vips:
  - {address: 10.0.0.100, group: a}
  - {address: "fd00::100", group: a}
  - {address: 10.0.0.102, group: a}
  - {address: 10.0.0.101, group: b}
  - {address: "fd00::101", group: b}
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, pool: web, checks: [{type: http, interval: 2s, timeout: 2s}]}
  - {name: echo, address: 10.0.0.100, port: 7, scheduler: rr, pool: web, checks: [{type: tcp, interval: 2s, timeout: 2s}]}
  - {name: udp, address: 10.0.0.100, port: 7, protocol: udp, scheduler: rr, pool: web}
  - {name: hash6, address: "fd00::100", port: [7, 80], scheduler: mh, scheduler_flags: [mh-port], pool: web, checks: [{type: tcp, interval: 2s, timeout: 2s}]}
  - {name: tunnel, address: 10.0.0.102, port: [7, 80], scheduler: rr, pool: web, forwarding: tunnel, checks: [{type: tcp, interval: 2s, timeout: 2s}]}
  - {name: ports, address: 10.0.0.101, port: [7, 80], scheduler: rr, pool: web, checks: [{type: tcp, interval: 2s, timeout: 2s}]}
  - {name: sticky6, address: "fd00::101", port: 80, persistence: 60s, pool: web, checks: [{type: tcp, interval: 2s, timeout: 2s}]}
