vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, pool: web, checks: tcp,
     real_servers: [{address: 10.0.0.11, name: former, drain: {since: "2026-01-31T12:00:00Z"}}]}
  - {name: chat, address: 10.0.0.100, port: 7, scheduler: rr, pool: web, checks: tcp}
listeners: [{address: 10.0.0.8, port: 80}]
pools: [{name: web, port: 80, checks: tcp}]
routes: [{pool: web}]
