# Layer 4: the directors share this VIP between the distributors, which are the real servers with "pool: edge".
vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, pool: edge, drain: {settle: 2s}, checks: {type: http, uri: /distributor, timeout: 3s}}

# Layer 7, for all distributors. The members of a pool are the real servers whose agents announce it.
timeouts: {keep_alive: 30s}
listeners: [{address: 0.0.0.0, port: 80}]
pools:
  - {name: app, port: 80, connect_timeout: 1s, checks: http}
  - {name: static, port: 80, connect_timeout: 1s, checks: http}
routes:
  - {path: /distributor, answer: 200} # what the directors ask for
  - {host: img.example.com, pool: static}
  - {path: /static, pool: static}
  - {pool: app}
