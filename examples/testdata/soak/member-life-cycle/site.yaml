vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, pool: web, checks: tcp}
  - {name: chat, address: 10.0.0.100, port: 7, scheduler: rr, pool: web, checks: tcp}
listeners: [{address: 10.0.0.8, port: 80}]
pools: [{name: web, port: 80, checks: tcp}]
routes: [{pool: web}]
