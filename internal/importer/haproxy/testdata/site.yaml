# Imported from testdata/site.cfg.

timeouts: {request: 10s, client: 50s}
distributor: {access_log: '-'}
listeners:
  # testdata/site.cfg:32: frontend http
  - {address: 0.0.0.0, port: 80, error_pages: {503: /etc/haproxy/errors/503.http}}
  # testdata/site.cfg:38: frontend https
  #   line 43, approximated: tcp-request connection reject if { src -f etc/blocked.txt }: the client gets 403: a distributor does not close connections without a response
  #   line 49, approximated: http-request deny deny_status 429 if { sc_http_req_rate(0) gt 100 }: the limit is a steady rate with a burst of as many requests
  #   line 54, approximated: use_backend canary if { rand(100) lt 5 }: the selection is by the addresses of clients: each one always gets the same servers
  - address: 0.0.0.0
    port: 443
    protocol: https
    max_connections_per_client: 50
    certificates: [{cert: /etc/haproxy/site.pem, key: /etc/haproxy/site.pem}]
    error_pages: {503: /etc/haproxy/errors/503.http}
  # testdata/site.cfg:90: listen stats
  - address: 0.0.0.0
    port: 8404
    error_pages: {503: /etc/haproxy/errors/503.http}
    request_headers: {set: {Host: '127.0.0.1:9181'}, remove: Authorization}
pools:
  # testdata/site.cfg:57: backend letsencrypt
  - {name: letsencrypt, balance: roundrobin, timeout: 50s, connect_timeout: 5s, real_servers: ['127.0.0.1:8888']}
  # testdata/site.cfg:60: backend admin
  - {name: admin, balance: roundrobin, timeout: 50s, connect_timeout: 5s, checks: [{type: tcp, interval: 2s}], real_servers: ['10.0.0.5:8080']}
  # testdata/site.cfg:65: backend static
  - name: static
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    checks: [{type: http, method: HEAD, interval: 2s, fall: 5}]
    real_servers: ['10.0.0.21:80']
  # testdata/site.cfg:71: backend canary
  - {name: canary, balance: roundrobin, timeout: 50s, connect_timeout: 5s, real_servers: ['10.0.0.9:8080']}
  # testdata/site.cfg:74: backend web
  - name: web
    sticky: {cookie: SERVERID}
    timeout: 50s
    connect_timeout: 5s
    checks: [{type: http, status: [200], uri: /health, host: www.example.com, interval: 3s}]
    real_servers: [{address: '10.0.0.11:8080', max_connections: 200}, {address: '10.0.0.12:8080', max_connections: 200, backup: true}]
  # testdata/site.cfg:83: backend api
  - name: api
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    checks: [{type: http, status: 100-499, uri: /ready, interval: 2s}]
    real_servers: ['10.0.0.31:3000']
  - {name: statistics, real_servers: ['127.0.0.1:9181']}
routes:
  - {listener: 80, not: {path: {regexp: '^/\.well-known/acme-challenge/'}}, redirect: {location: 'https://{host}{path}{query}', status: 301}}
  - {listener: 80, pool: letsencrypt}
  - {listener: 8404, path: {exact: /stats}, redirect: /}
  - listener: 8404
    basic_auth: {users: ['admin:HASH'], realm: 'HAProxy Statistics'}
    pool: statistics
  - {client: 192.0.2.66, answer: 403}
  - host: admin.example.com
    client: 192.0.2.7
    basic_auth: {users: ['alice:$5$saltsalt$9FoGMiIUvuvq4YUlyvkvg5JK9L4nK5vXHqWNf9Qd2y7', 'bob:HASH'], realm: Staff}
    response_headers: {remove: Server}
    pool: admin
  - {path: [{regexp: '\.css$'}, {regexp: '\.js$'}], client: 192.0.2.7, response_headers: {remove: Server}, pool: static}
  - {client: 192.0.2.7, percent: 5, response_headers: {remove: Server}, pool: canary}
  - {host: www.example.com, client: 192.0.2.7, response_headers: {remove: Server}, pool: web}
  - {host: api.example.com, client: 192.0.2.7, rewrite: {regexp: '^/api/(.*)', to: '/${1}'}, response_headers: {remove: Server}, pool: api}
  - {client: 192.0.2.7, response_headers: {remove: Server}, pool: web}
  - host: admin.example.com
    basic_auth: {users: ['alice:$5$saltsalt$9FoGMiIUvuvq4YUlyvkvg5JK9L4nK5vXHqWNf9Qd2y7', 'bob:HASH'], realm: Staff}
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    response_headers: {remove: Server}
    pool: admin
  - path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    response_headers: {remove: Server}
    pool: static
  - {percent: 5, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, response_headers: {remove: Server}, pool: canary}
  - {host: www.example.com, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, response_headers: {remove: Server}, pool: web}
  - host: api.example.com
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    rewrite: {regexp: '^/api/(.*)', to: '/${1}'}
    response_headers: {remove: Server}
    pool: api
  - {rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, response_headers: {remove: Server}, pool: web}
