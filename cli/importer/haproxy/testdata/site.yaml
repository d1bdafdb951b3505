# Imported from testdata/site.cfg.
# As with any distributor, servers get its own X-Forwarded- fields and WebSocket upgrades, paths are compared decoded, ambiguous requests
#     get 400, and its defaults apply to timeouts, retries and TLS parameters: see docs/reference/imports.md.
#
# testdata/site.cfg:12: defaults
#   line 24, not translated: errorfile 503 /etc/haproxy/site-errors/503.http: /etc/haproxy/site-errors/503.http does not exist on this host,
#     so clients get the distributor's own error response

timeouts: {request: 10s, client: 50s, tunnel: 50s}
distributor: {access_log: '-'}
listeners:
  # testdata/site.cfg:32: frontend http
  - {address: 0.0.0.0, port: 80, header_limit: {size: 14848, fields: 100}}
  # testdata/site.cfg:38: frontend https
  #   line 43, approximated: tcp-request connection reject if { src -f etc/blocked.txt }: the client gets 403, as a distributor closes no
  #     connection without a response
  #   line 46, approximated: http-request deny deny_status 429 if { sc_conn_cur(0) gt 50 }: the limit applies to all clients of the
  #     listener, and requests above it get 429
  #   line 49, approximated: http-request deny deny_status 429 if { sc_http_req_rate(0) gt 100 }: approximated by a token bucket of the same
  #     size, which counts the requests that meet the other conditions; each listener or route with this limit counts its requests
  #     separately
  #   line 54, approximated: use_backend canary if { rand(100) lt 5 }: a hash of the client's address selects the share, so a client always
  #     gets the same backend
  - address: 0.0.0.0
    port: 443
    protocol: https
    certificates: [{cert: /etc/haproxy/site.pem, key: /etc/haproxy/site.pem}]
    max_connections_per_client: 50
    header_limit: {size: 14848, fields: 100}
    response_headers: {remove: Server}
  # testdata/site.cfg:90: listen stats
  #   line 92, approximated: stats enable: the distributor's read-only page replaces the statistics, at /stats/
  - address: 0.0.0.0
    port: 8404
    header_limit: {size: 14848, fields: 100}
    request_headers: {set: {Host: '127.0.0.1:9181'}, remove: Authorization}
pools:
  # testdata/site.cfg:57: backend letsencrypt
  - name: letsencrypt
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    real_servers: ['127.0.0.1:8888']
  # testdata/site.cfg:60: backend admin
  - name: admin
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    fail_closed: true
    checks: [{type: tcp, interval: 2s, fast_interval: 2s, timeout: 2s}]
    real_servers: ['10.0.0.5:8080']
  # testdata/site.cfg:65: backend static
  - name: static
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    fail_closed: true
    checks: [{type: http, method: HEAD, status: 200-399, interval: 2s, fast_interval: 2s, timeout: 2s, fall: 5}]
    real_servers: ['10.0.0.21:80']
  # testdata/site.cfg:71: backend canary
  - name: canary
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    real_servers: ['10.0.0.9:8080']
  # testdata/site.cfg:74: backend web
  - name: web
    sticky: {cookie: SERVERID, secure: true, drain_timeout: 30m}
    timeout: 50s
    connect_timeout: 5s
    queue_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    fail_closed: true
    checks: [{type: http, uri: /health, host: www.example.com, status: 200, interval: 3s, fast_interval: 3s, timeout: 3s}]
    real_servers: [{address: '10.0.0.11:8080', max_connections: 200}, {address: '10.0.0.12:8080', max_connections: 200, backup: true}]
  # testdata/site.cfg:83: backend api
  - name: api
    balance: roundrobin
    timeout: 50s
    connect_timeout: 5s
    max_fails: 0
    lenient_responses: true
    single_request: true
    fail_closed: true
    checks: [{type: http, uri: /ready, status: 100-499, interval: 2s, fast_interval: 2s, timeout: 2s}]
    real_servers: ['10.0.0.31:3000']
  - {name: statistics, real_servers: ['127.0.0.1:9181']}
routes:
  # Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize.
  - name: answer-1
    listener: 80
    path: {regexp: '^/\.well-known/acme-challenge/'}
    header: {name: ':path', regexp: '^[^?]*(?:;|%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e))'}
    not: {header: {name: ':path', regexp: '^/\.well-known/acme-challenge/'}}
    answer: 400
  - name: redirect-1
    listener: 80
    not: {path: {regexp: '^/\.well-known/acme-challenge/'}}
    redirect: {location: 'https://{host}{path}{query}', status: 301}
  - {name: letsencrypt-1, listener: 80, pool: letsencrypt}
  - name: statistics-1
    listener: 8404
    path: {regexp: '^/stats/'}
    method: [GET, HEAD]
    basic_auth: {users: ['admin:HASH'], realm: 'HAProxy Statistics'}
    strip_prefix: /stats
    timeouts: {tunnel: 1h}
    pool: statistics
  - name: answer-2
    listener: 8404
    path: {regexp: '^/stats/'}
    basic_auth: {users: ['admin:HASH'], realm: 'HAProxy Statistics'}
    answer: 405
  - name: redirect-2
    listener: 8404
    path: {regexp: '^/stats'}
    basic_auth: {users: ['admin:HASH'], realm: 'HAProxy Statistics'}
    redirect: /stats/
  - {name: answer-3, listener: 8404, answer: 503}
  # Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize.
  - name: answer-4
    path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    client: 192.0.2.66
    header: {name: ':path', regexp: '^[^?]*(?:;|%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e))'}
    not:
      - {header: [{name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}, {name: Host, regexp: ':|\.$'}]}
      - {header: {name: Host, regexp: ':|\.$'}}
    answer: 403
  # Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize.
  - name: answer-5
    host: admin.example.com
    path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    client: 192.0.2.7
    header: {name: ':path', regexp: '^[^?]*(?:;|%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e))'}
    not:
      - {client: 192.0.2.7, header: [{name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}, {name: Host, regexp: ':|\.$'}]}
      - {client: 192.0.2.7, header: {name: Host, regexp: ':|\.$'}}
      - {header: [{name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}, {name: Host, regexp: ':|\.$'}]}
      - {header: {name: Host, regexp: ':|\.$'}}
    answer: 400
  # Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize.
  - name: answer-6
    host: admin.example.com
    path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    header: {name: ':path', regexp: '^[^?]*(?:;|%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e))'}
    not:
      - {client: 192.0.2.7, header: [{name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}, {name: Host, regexp: ':|\.$'}]}
      - {client: 192.0.2.7, header: {name: Host, regexp: ':|\.$'}}
      - {header: [{name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}, {name: Host, regexp: ':|\.$'}]}
      - {header: {name: Host, regexp: ':|\.$'}}
      - {client: 192.0.2.7, header: {name: ':path', regexp: '^[^?]*\.css(?:\?|$)|^[^?]*\.js(?:\?|$)'}}
      - {client: 192.0.2.7}
    answer: 400
  - {name: answer-7, client: 192.0.2.66, header: {name: Host, regexp: ':|\.$'}, answer: 403}
  - {name: static-1, path: [{regexp: '\.css$'}, {regexp: '\.js$'}], client: 192.0.2.7, header: {name: Host, regexp: ':|\.$'}, pool: static}
  - {name: canary-1, client: 192.0.2.7, header: {name: Host, regexp: ':|\.$'}, percent: 5, pool: canary}
  - {name: web-1, client: 192.0.2.7, header: {name: Host, regexp: ':|\.$'}, pool: web}
  - name: static-2
    path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    header: {name: Host, regexp: ':|\.$'}
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    pool: static
  - name: canary-2
    header: {name: Host, regexp: ':|\.$'}
    percent: 5
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    pool: canary
  - {name: web-2, header: {name: Host, regexp: ':|\.$'}, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, pool: web}
  - {name: answer-8, client: 192.0.2.66, answer: 403}
  - name: admin-1
    host: admin.example.com
    client: 192.0.2.7
    basic_auth:
      users:
        - 'alice:$5$saltsalt$9FoGMiIUvuvq4YUlyvkvg5JK9L4nK5vXHqWNf9Qd2y7'
        - 'bob:HASH'
      realm: Staff
    pool: admin
  - {name: static-3, path: [{regexp: '\.css$'}, {regexp: '\.js$'}], client: 192.0.2.7, pool: static}
  - {name: canary-3, client: 192.0.2.7, percent: 5, pool: canary}
  - {name: web-3, host: www.example.com, client: 192.0.2.7, pool: web}
  - {name: api-1, host: api.example.com, client: 192.0.2.7, rewrite: {regexp: '^/api/(.*)', to: /$1}, pool: api}
  - {name: web-4, client: 192.0.2.7, pool: web}
  - name: admin-2
    host: admin.example.com
    basic_auth:
      users:
        - 'alice:$5$saltsalt$9FoGMiIUvuvq4YUlyvkvg5JK9L4nK5vXHqWNf9Qd2y7'
        - 'bob:HASH'
      realm: Staff
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    pool: admin
  - name: static-4
    path: [{regexp: '\.css$'}, {regexp: '\.js$'}]
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    pool: static
  - {name: canary-4, percent: 5, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, pool: canary}
  - {name: web-5, host: www.example.com, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, pool: web}
  - name: api-2
    host: api.example.com
    rate_limit: {rate: 10/s, burst: 100}
    max_body_size: 10485760
    rewrite: {regexp: '^/api/(.*)', to: /$1}
    pool: api
  - {name: web-6, rate_limit: {rate: 10/s, burst: 100}, max_body_size: 10485760, pool: web}
