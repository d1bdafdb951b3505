# The same file on all distributors, as are the certificate and the keys of session tickets: a client resumes its TLS session at any.
listeners:
  - {address: 0.0.0.0, port: 80}
  - {address: 0.0.0.0, port: 443, protocol: https, certificates: [{cert: ../site.pem, key: ../site.key}]}
session_tickets: {key_file: ../tickets.key}
timeouts: {drain: 2s} # at the end, requests still wait for the server without a cable
pools:
  - &pool {name: page, port: 80, connect_timeout: 1s, checks: http, real_servers: [10.0.0.21, 10.0.0.22]}
  - {<<: *pool, name: static, real_servers: [10.0.0.22, 10.0.0.23]}
  - {<<: *pool, name: api, real_servers: [10.0.0.21, 10.0.0.23]}
  - {<<: *pool, name: new-shop, real_servers: [10.0.0.23]}
routes:
  - {path: /distributor, answer: 200} # what the directors ask for
  - {host: api.example.com, pool: api}
  - {path: /static, pool: static}
  - {host: shop.example.com, percent: 25, pool: new-shop} # a canary: always the same clients
  - {pool: page}
