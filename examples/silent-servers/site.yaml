vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: mh, scheduler_flags: [mh-port], pool: web, checks: http, health: {flap_hold: 0s}}
  - {name: echo, address: 10.0.0.100, port: 7, scheduler: rr, pool: web, checks: tcp, health: {flap_hold: 0s}}
