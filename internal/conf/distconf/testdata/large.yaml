distributor:
  threads: 0
  engine: auto
  access_log: {path: access.json, format: json}
  acme_storage: /var/lib/drover/distributor/acme.json
  socket: /run/drover/distributor.sock
http:
  listen: 127.0.0.1:9181
  hosts: [lvs.example.com]
  server_metrics: true
  tls:
    listen: 10.0.0.5:9444
    cert: page.pem
    key: page.key
    users_file: page.users
    client_ca: clients.pem
listeners:
  - address: 0.0.0.0
    port: 80
    protocol: http
    name: web
    proxy_from: [10.0.0.0/24]
    forwarded_from: [10.0.1.0/24]
    request_headers: {remove: X-Debug}
    response_headers: {set: {X-Content-Type-Options: nosniff}}
    basic_auth: site.htpasswd
    forward_auth: false
    rate_limit: 100/s
    max_body_size: 10MiB
    error_pages: {5xx: sorry.html}
    max_connections_per_client: 200
    request_id: true
    compression:
      enabled: true
      algorithms: [zstd, gzip]
      types: [text/*, application/json]
      level: fastest
      min_size: 1024
  - address: 0.0.0.0
    port: 443
    protocol: https
    certificates:
      - {cert: site.pem, key: site.key}
    client_auth: [{ca: clients.pem, mode: optional}, {ca: staff.pem, hosts: [admin.example.com]}]
    min_tls_version: 1.2
  - {address: 0.0.0.0, port: 9443, protocol: tls}
pools:
  - name: app
    port: 8080
    protocol: https
    tls:
      server_name: app.internal
      ca: ca.pem
      cert: client.pem
      key: client.key
      verify: true
    balance: leastconn
    timeout: 60s
    connect_timeout: 5s
    max_connections: 200
    queue: 1024
    queue_timeout: 5s
    sticky:
      enabled: true
      cookie: lb_app
      same_site: none
      secure: true
      http_only: true
      path: /
      domain: example.com
      max_age: 8h
    min_servers: 1
    max_ttl: 10s
    buffer_requests: false
    max_fails: 3
    fail_timeout: 10s
    send_proxy: v2
    lenient_responses: false
    client_fields: [x-forwarded-for]
    checks:
      - type: http
        port: 8081
        bind: 10.0.0.41
        interval: 1s
        fast_interval: 200ms
        timeout: 1s
        rise: 2
        fall: 3
        method: GET
        uri: /health
        host: app.example.com
        headers: ["X-Check: drover"]
        status: [200-299, 301]
        body: "^ok"
      - {type: tls, server_name: www.example.com, ca: /etc/drover/ca.pem, cert: /etc/drover/l1.pem, key: /etc/drover/l1.key}
      - {type: grpc, service: shop.Cart}
      - {type: dns, port: 53, name: example.com, record: SOA, protocol: tcp}
      - {type: tcp, port: 6379, send: 'PING\r\n', expect: '^\+PONG'}
      - {type: tcp, port: 143, steps: [{expect: '^\* OK'}, {send: 'a LOGOUT\r\n', expect: 'a OK'}]}
      - {type: udp, port: 514, require_reply: false}
      - {type: udp, port: 5000, send: ping, expect: "^pong"}
      - {type: smtp, port: 25, helo: l1.example.com}
    real_servers:
      - 10.0.0.11:8080
      - {address: app.example.com, port: 8080, resolve: all}
      - address: 10.0.0.12
        port: 8090
        weight: 2
        max_connections: 400
        backup: false
        name: big
  - name: static
    port: 80
    hash:
      by: cookie
      name: sid
      balance_factor: 150
    real_servers: [10.0.0.21, 10.0.0.22]
  - name: db
    port: 5432
    checks: {type: http, uri: /primary, port: 8008}
    fail_closed: true
    close_when_down: true
    backups: one
    real_servers:
      - 10.0.0.31
      - {address: 10.0.0.32, backup: true, check_address: 10.0.1.32, check_port: 8009}
  - {name: login, real_servers: [unix:/run/login/http.sock]}
routes:
  - name: uploads
    listener: [web, 443]
    client: [10.0.0.0/8, 192.0.2.7]
    host: [api.example.com, "*.example.org"]
    path:
      - /v1/upload
      - {exact: /upload}
      - {regexp: '^/v[0-9]+/upload'}
      - {prefix: /put}
    method: [POST, PUT]
    header: [{name: X-Beta, exact: "1"}, {name: X-Internal, present: false}]
    cookie: beta
    query: {name: v, prefix: "2."}
    client_certificate: {issuer: "CN=Staff CA,O=Example"}
    not: {client: 10.9.0.0/16, method: PUT}
    request_headers: {set: {X-Real-IP: "{client}", Host: app.internal}, remove: [X-Debug]}
    response_headers: {set: {Strict-Transport-Security: max-age=31536000}, add: {Vary: Cookie}, remove: [Server, X-Powered-By], add_on_success: {X-Frame-Options: DENY}}
    basic_auth: {users_file: uploads.htpasswd, realm: Uploads}
    forward_auth:
      pool: login
      uri: /auth?site=api
      copy_headers: [Remote-User, Remote-Email>X-Email]
      sign_in: "/login?to={url}"
      copy_cookies: true
    rate_limit: {rate: 10/s, burst: 50}
    error_pages: {413: too-large.html, 5xx: {file: sorry.html, headers: {Retry-After: 60}}, intercept: false}
    max_body_size: 2GiB
    compression: false
    strip_prefix: /v1
    add_prefix: /api
    rewrite_location: {from: "http://app.internal/api/", to: /v1/}
    rewrite_cookie_path: {from: /api, to: /v1}
    mirror: {pool: static, percent: 10}
    percent: 12.5
    pool: app
  - {listener: 9443, server_name: db.example.com, alpn: [postgresql], pool: db}
  - {listener: 9443, without_tls: true, pool: db}
  - {listener: web, host: old.example.com, redirect: {location: "https://www.example.com{path}{query}", status: 301}}
  - {path: {regexp: '^/item/([0-9]+)$'}, rewrite: "/products?id=$1", pool: app}
  - {path: /shop, rewrite: [{regexp: '^/shop/(.*)\.html$', to: /page/$1}, {regexp: '^/shop/?$', to: /home}], pool: app}
  - {path: {regexp: '^/blog/(.+)$'}, redirect: "https://blog.example.com/$1"}
  - {path: /admin, answer: {status: 403, body: "not from here\n", content_type: text/plain}}
  - {path: [/css, /img], pool: static}
  - {pool: app}
session_tickets: {key_file: tickets.key}
timeouts:
  request: 10s
  keep_alive: 60s
  client: 30s
  tunnel: 1h
  drain: 30s
  upgrade: 168h
