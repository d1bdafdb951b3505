# Reference configuration of drover-distributor: every key with its default or its allowed range.
# Check a file without serving:                drover-distributor --check --strict --config /etc/drover/distributor.yaml
# See which route a request takes, and why:    drover route --config /etc/drover/distributor.yaml URL
#
# Unknown keys are rejected, so typing errors are noticed. If a changed file is invalid, the last valid configuration stays in
# force. Relative paths start at the directory of this file.

# General settings. Changes need "drover restart", except for access_log. Default: as below.
distributor:
  threads: 0         # event loops, 0 to 1024; 0 (default): one per CPU
  engine: auto       # epoll, io_uring, or auto (default): io_uring if the kernel supports and permits it
  # One line per request, in a file or, with "-", on standard output. Short form: the path. Default: none.
  access_log: {path: access.json, format: json} # json (default), common or combined, the formats of web servers
  acme_storage: /var/lib/drover/distributor/acme.json # certificates from an ACME server, with their keys. This is the default
  socket: /run/drover/distributor.sock # Unix socket for status and metrics; "" for none. This is the default

# The web page of this distributor, and metrics for Prometheus at /metrics; see docs/page.md. Default: as below, without tls.
http:
  # Addresses without TLS, which do not allow changes; one, or a list; "" for none. Default 127.0.0.1:9181.
  listen: 127.0.0.1:9181

  # Host names that browsers can use for the page, in addition to addresses, localhost and the name of the host. At most 64, default none.
  hosts: [lvs.example.com]

  server_metrics: true # false omits the metrics of each real server, for large sites. Default true

  # Addresses with authentication. Default none. Files are read again when they change; relative paths start at the directory of
  # this file.
  tls:
    listen: 10.0.0.5:9444    # required; one, or a list
    cert: page.pem           # required; the certificate and its chain, in PEM
    key: page.key            # required; only root can read it
    # Required, and readable by root only. One line per user: ROLE NAME TOKEN, or ROLE NAME for a client certificate with that common
    # name. Viewers can read, operators can also make changes.
    users_file: page.users
    client_ca: clients.pem   # authorities of client certificates; default: none are requested

# Membership in a cluster. The members of a pool are then the real servers whose agents have the same "pool:" in their files, with their
# weights. Members that are drained, or marked down by the health checks of the active director, get no new requests. The keys are the same
# as in the directors' files, see packaging/director.yaml. A distributor has no vote; if an agent runs on the same host, the two need
# different names and addresses.
# cluster:
#   name: l1-distributor
#   address: 10.0.0.41:7947
#   key_file: /etc/drover/cluster.key
#   voters: [{name: director1, address: 10.0.0.5}, {name: director2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]

# Addresses for clients. At least one.
listeners:
  - address: 0.0.0.0 # required; one, or a list of up to 64; 0.0.0.0 or "::" for all addresses
    port: 80         # required, 1 to 65535
    # The protocol.
    #   http   routes each request (default)
    #   https  the same, after terminating TLS
    #   tls    routes each connection by its ClientHello, without decrypting it
    #   tcp    routes each connection by its addresses
    protocol: http
    name: web        # for routes, metrics and logs; 1 to 63 letters, digits, ".", "_" and "-"; default: the port
    # Networks whose connections must begin with a PROXY protocol header, version 1 or 2. Headers from other clients are not accepted. Default: none.
    proxy_from: [10.0.0.0/24]
    # Trusted proxies: their X-Forwarded-For, -Proto, -Host and -Port are kept. The fields of other clients are removed. Default: none.
    forwarded_from: [10.0.1.0/24]
    # Header rules for all routes of the listener; see the keys with the same names in routes. Default: none.
    request_headers: {remove: X-Debug}
    response_headers: {set: {X-Content-Type-Options: nosniff}}
    # Authentication, limits and error pages for all routes without their own; see the keys with the same names in routes. Default: none.
    basic_auth: site.htpasswd
    forward_auth: false
    rate_limit: 100/s
    max_body_size: 10MiB
    error_pages: {5xx: sorry.html}
    max_connections_per_client: 200 # 0 to 1048576; 0 (default): no limit. Further connections get 429, or are closed
    # Adds an identifier to each request in X-Request-Id, for the server, the client and the log. Identifiers from trusted proxies are kept.
    # Default false.
    request_id: true
    # Compression of responses, for all routes without their own setting. Short form: true or false. Default: none.
    compression:
      enabled: true
      algorithms: [zstd, gzip]       # the client's preference takes precedence over this order; this is the default
      # Content types, up to 1000; default: text, scripts, JSON, XML, SVG and similar types. Compressed types are never compressed again.
      types: [text/*, application/json]
      level: fastest                 # (default), default or best, which need more CPU time
      min_size: 1024                 # bytes, 0 to 1073741824, default 1024; responses of unknown length are always compressed
  - address: 0.0.0.0
    port: 443
    protocol: https
    # Certificates from Let's Encrypt or another ACME server, instead of files or in addition to them. Short form: the email address. Default: none.
    # acme:
    #   email: admin@example.com    # contact address of the account; true: none
    #   names: [www.example.com]    # up to 1000 for all listeners; default: the hosts of the listener's routes
    #   directory: https://acme-v02.api.letsencrypt.org/directory # this is the default
    #   ca: acme-ca.pem             # authorities that verify the ACME server; default: the authorities of the host
    #   challenge: tls-alpn-01      # http-01, or dns-01; default: the first two in turn, or dns-01 with dns
    #   dns:                        # publishes TXT records, for wildcards and private sites. Default: none
    #     server: ns1.example.com   # primary name server that accepts dynamic updates (RFC 2136); default port 53
    #     key_name: acme-key        # required with server: the TSIG key
    #     key_file: acme-tsig.key   # required with server: its secret in base64, or the output of tsig-keygen
    #     algorithm: hmac-sha256    # (default), hmac-sha384 or hmac-sha512
    #     command: [/usr/local/bin/dns-hook] # instead of server; gets the arguments "present" or "cleanup", the record's name, and its value
    #     delay: 30s                # until all name servers have the record; 0s to 3m, default 30s
    #   eab: {key_id: kid-1, key_file: eab.key} # external account binding; default: none
    certificates:    # the first one for the requested name is used, or the first one if none matches
      - {cert: site.pem, key: site.key}
    # Clients must present a certificate from one of these authorities. The file has up to 1 MiB, and is read again when it changes. mode: required
    # (default), or optional, which also accepts clients without a certificate. Short form: the file. Default: none.
    # hosts: limits an entry to these names; a list can have up to 100 entries. One of them may omit hosts, and applies to all other names.
    client_auth: [{ca: clients.pem, mode: optional}, {ca: staff.pem, hosts: [admin.example.com]}]
    min_tls_version: 1.2 # 1.0, 1.1, 1.2 (default) or 1.3
  - {address: 0.0.0.0, port: 9443, protocol: tls}

# Groups of real servers that provide the same service.
pools:
  - name: app        # required, unique
    port: 8080       # default for the real servers
    protocol: https  # http: HTTP/1.1 (default); h2c: HTTP/2 without TLS, as used by gRPC servers; https and h2: the same over TLS
    tls:             # for the protocols https and h2
      server_name: app.internal # name in the servers' certificate; required unless all servers have host names, which are the default
      ca: ca.pem                # authorities that verify it. Default: the authorities of the host
      cert: client.pem          # client certificate for the servers, with its key. Default: none
      key: client.key
      verify: true              # false accepts any certificate, so that only the addresses protect the connection. Default true
    # The load balancing method.
    #   leastconn   the server with fewer active requests of two that are chosen at random, by weight (default)
    #   roundrobin  in turn, by weight
    #   hash        by the attribute that "hash" selects
    balance: leastconn
    timeout: 60s          # from the end of a request until its response begins, and between its parts; then 504. 10ms to 24h, default 1m
    connect_timeout: 5s   # for connections to a real server, 10ms to 10m, default 5s
    max_connections: 200  # active requests per server, 0 to 1048576; 0 (default): no limit
    queue: 1024           # requests that can wait while all servers have reached this limit; 0 to 1048576, default 1024. Others get 503
    queue_timeout: 5s     # maximum time in the queue, 10ms to 24h, default 5s. Then 503
    # Sticky sessions: a cookie of the distributor assigns each client to a server. Short form: true. Default: none.
    sticky:
      enabled: true
      cookie: lb_app      # 1 to 100 characters, unique per pool; default: lb_ and the name of the pool
      same_site: none     # lax, strict, none or unset; default: none if the cookie is secure, otherwise unset
      secure: true        # default: true for clients that use HTTPS
      http_only: true     # default true
      path: /             # default /
      domain: example.com # default: only the requested host
      max_age: 8h         # 1s to 9600h; default: until the browser closes
    min_servers: 1        # a drain must leave this many servers in service, unless it has --allow-outage; default 0
    max_ttl: 10s          # host names are resolved again after this time at the latest; 1s to 1h, default 10s
    buffer_requests: false # true sends chunked request bodies with Content-Length. Not for h2c and h2. Default false
    max_fails: 3          # consecutive failures after which a server is ejected; 0 to 1000, default 3. 0: never
    fail_timeout: 10s     # duration of the ejection, which doubles each time in a row; 100ms to 1h, default 10s
    send_proxy: v2        # PROXY protocol header on each connection to a server: v1 or v2; also for health checks on the same port. Default: none
    # Repairs invalid HTTP responses of old servers if their meaning is clear. Not for h2c and h2. Default false.
    lenient_responses: false
    # The header fields that report the client to the servers: x-forwarded-for (X-Forwarded-For, -Proto, -Host and -Port) and forwarded
    # (RFC 7239). With [], none are added, and the fields of the client are forwarded, which anyone can forge.
    client_fields: [x-forwarded-for] # this is the default
    # Health checks. All must succeed; at most 16, default none. Short form: the type. Types, keys and ranges are the same as for services in
    # director.yaml, except for those that need more privileges than a distributor has: icmp, script (command:, user:, min_weight:,
    # max_weight:), weight_header:, mark:, and path: vip.
    checks:
      - type: http        # one of tcp, tls, http, https, grpc, grpcs, dns, udp, smtp
        port: 8081        # default: the port of the real server
        bind: 10.0.0.41   # source address; default: chosen by the kernel
        interval: 1s      # 20ms to 1h, default 1s; varies by up to 10 % at random
        fast_interval: 200ms # while the outcome has changed and does not count yet; at most interval, default 200ms
        timeout: 1s       # 10ms to 1m, default 1s
        rise: 2           # successful probes in a row until a server is up, 1 to 100, default 2
        fall: 3           # failed probes in a row until it is down, 1 to 100, default 3
        method: GET       # this and the following keys: types http and https. Default GET
        uri: /health      # default /
        host: app.example.com # default: the address that is checked
        headers: ["X-Check: drover"]
        status: [200-299, 301] # default 200-399
        body: "^ok"       # a regular expression that the first 64 KiB must match; default: any body
      # ca: is trusted, default: what the system trusts; cert: and key: are a client certificate, default none. Paths are absolute, and refer to
      # each distributor.
      - {type: tls, server_name: www.example.com, ca: /etc/drover/ca.pem, cert: /etc/drover/l1.pem, key: /etc/drover/l1.key} # or verify: false
      - {type: grpc, service: shop.Cart} # default: the health of the whole server
      - {type: dns, port: 53, name: example.com, record: SOA, protocol: tcp} # protocol: udp (default) or tcp
      - {type: tcp, port: 6379, send: 'PING\r\n', expect: '^\+PONG'} # also for tls; see docs/checks.md
      - {type: tcp, port: 143, steps: [{expect: '^\* OK'}, {send: 'a LOGOUT\r\n', expect: 'a OK'}]}
      - {type: udp, port: 514, require_reply: false} # silence is success
      - {type: udp, port: 5000, send: ping, expect: "^pong"}
      - {type: smtp, port: 25, helo: l1.example.com}
    # Required, but may be []. In a cluster, the list can be omitted. Short form: the address, with or without a port.
    real_servers:
      - 10.0.0.11:8080
      # A host name is resolved again when its TTL expires or a connection fails. resolve: all (default) uses all of its addresses, one only the first.
      - {address: app.example.com, port: 8080, resolve: all}
      - address: 10.0.0.12
        port: 8090           # default: the port of the pool
        weight: 2            # 0 to 65535, default 1; 0: no new requests
        max_connections: 400 # default: the limit of the pool
        backup: false        # true: gets requests only if no other server of the pool is available. Default false
        name: big            # for metrics and logs; default: address and port
  - name: static
    port: 80
    hash:                 # implies balance: hash. Short form: the value of by
      by: cookie          # client (its address, default), path, cookie or header
      name: sid           # of the cookie or header
      balance_factor: 150 # limits each server to this percentage of its share of the load; 101 to 10000, default 150
    real_servers: [10.0.0.21, 10.0.0.22]
  - name: db
    port: 5432
    checks: {type: http, uri: /primary, port: 8008}
    fail_closed: true     # only servers whose checks succeed get traffic, even if none is left. Default false
    close_when_down: true # closes the connections of a server that checks mark down. Default false
    backups: one          # all (default): all backup servers share the traffic; one: only the first available one
    real_servers:
      - 10.0.0.31
      # check_address and check_port replace the address and the port of all checks for this server.
      - {address: 10.0.0.32, backup: true, check_address: 10.0.1.32, check_port: 8009}
  - {name: login, real_servers: [unix:/run/login/http.sock]} # a Unix socket on this host; the long form has the same keys, except port and resolve

# The destination of each request or connection: the first matching route is used. If none matches, requests get 404 and connections are closed.
# All conditions of a route must hold; for a condition with a list, one element must match. See distributor-routing.md for the exact rules.
routes:
  - name: uploads                    # for metrics and logs; default: the conditions
    listener: [web, 443]             # name, port, or address and port
    client: [10.0.0.0/8, 192.0.2.7]  # networks and addresses
    host: [api.example.com, "*.example.org"] # "*." matches all names below, but not the name itself
    path:                            # short form: a prefix, which matches whole segments
      - /v1/upload
      - {exact: /upload}
      - {regexp: '^/v[0-9]+/upload'}
      - {prefix: /put}
    method: [POST, PUT]
    header: [{name: X-Beta, exact: "1"}, {name: X-Internal, present: false}] # or prefix, or regexp; all must hold
    cookie: beta                     # short form: the cookie exists
    query: {name: v, prefix: "2."}
    # The verified client certificate: subject:, issuer: and fingerprint: (SHA-256), each one value or a list. Short form: true or false.
    client_certificate: {issuer: "CN=Staff CA,O=Example"}
    not: {client: 10.9.0.0/16, method: PUT} # excludes requests for which all of these hold; a list can have up to 100 such groups, with the keys from client to client_certificate
    # Header rules, up to 100 each: "set" replaces a field, "add" keeps existing fields, "remove" takes a name or a list, and "add_on_success"
    # adds fields to responses with a status below 400.
    # Values have up to 4096 bytes. Placeholders: {client} (address), {host}, {method}, {path}, {port} (of the listener), {query} (with "?"), {scheme} and
    # {header.NAME}; in requests also {user}, from basic_auth. With client_auth also {tls_client_verify}, _subject, _issuer, _serial, _fingerprint and _certificate.
    request_headers: {set: {X-Real-IP: "{client}", Host: app.internal}, remove: [X-Debug]}  # default: none
    response_headers: {set: {Strict-Transport-Security: max-age=31536000}, add: {Vary: Cookie}, remove: [Server, X-Powered-By], add_on_success: {X-Frame-Options: DENY}} # default: none
    # User names and passwords from an htpasswd file of up to 1 MiB, which is read again when it changes. Short form: the file; false: none, even if the
    # listener requires authentication. Default: the setting of the listener.
    # users: up to 1000 lines of such a file, instead of users_file.
    basic_auth: {users_file: uploads.htpasswd, realm: Uploads} # realm: up to 200 characters; default: restricted
    # An authentication service that allows a request with a 2xx response. All other responses are sent to the client. false: none. Default: the
    # setting of the listener.
    forward_auth:
      pool: login                    # required
      uri: /auth?site=api            # required; up to 4096 bytes
      copy_headers: [Remote-User, Remote-Email>X-Email] # from the response to the request for the server, as NAME or OLD>NEW; up to 100, default: none
      sign_in: "/login?to={url}"     # redirects clients instead of sending 401; a path or URL of up to 4096 bytes, {url} is the requested URL; default: none
      copy_cookies: true             # clients also receive the cookies of 2xx responses, which renew sessions; default false
    # Request limit per client (an IPv4 address or an IPv6 /64 network): 1 to 1000000 per s, m or h; further requests get 429. burst: how many can arrive at
    # once, 1 to 1000000; default: the number in rate. Short form: the rate; false: no limit. Default: the setting of the listener.
    rate_limit: {rate: 10/s, burst: 50}
    # Files of up to 1 MiB that replace error responses, by status (400 to 599) or class (4xx, 5xx); they are read again when they change. headers: up to
    # 100, without placeholders. intercept: true also replaces error responses of servers; default false. false: no pages. Default: the setting of the listener.
    error_pages: {413: too-large.html, 5xx: {file: sorry.html, headers: {Retry-After: 60}}, intercept: false}
    max_body_size: 2GiB              # larger requests get 413; up to 1 PiB, 0: no limit. Default: the setting of the listener
    compression: false               # the same keys as in listeners; default: the setting of the listener
    # Whole path segments to remove from the beginning of the path for the pool, and then to add, each up to 4096 bytes; default: none.
    strip_prefix: /v1
    add_prefix: /api
    # Prefixes to replace in the Location field of responses, and in the paths of cookies; up to 32 each. The first match is used.
    # rewrite_location: false changes nothing. By default, Location is rewritten only if it names the real server, or if no route matches it.
    rewrite_location: {from: "http://app.internal/api/", to: /v1/}
    rewrite_cookie_path: {from: /api, to: /v1}
    # Sends copies of randomly selected requests to another pool, whose responses are discarded. Short form: the pool. Default: none.
    mirror: {pool: static, percent: 10} # 0 to 100, default 100
    percent: 12.5                    # limits the route to this percentage of clients, always the same ones; 0 to 100
    pool: app
  - {listener: 9443, server_name: db.example.com, alpn: [postgresql], pool: db}
  - {listener: 9443, without_tls: true, pool: db} # connections of a tls listener without a ClientHello, which match no other route
  - {listener: web, host: old.example.com, redirect: {location: "https://www.example.com{path}{query}", status: 301}} # default 302
  # Another path, and query, for the pool. Short form: the new path, in which $1 to $9, ${10} or ${name} are the capture groups of the route's path
  # conditions. Long form: up to 32 regular expressions, of which the first match is used. Up to 4096 bytes each; not with strip_prefix or add_prefix.
  # Default: none.
  - {path: {regexp: '^/item/([0-9]+)$'}, rewrite: "/products?id=$1", pool: app}
  - {path: /shop, rewrite: [{regexp: '^/shop/(.*)\.html$', to: /page/$1}, {regexp: '^/shop/?$', to: /home}], pool: app}
  - {path: {regexp: '^/blog/(.+)$'}, redirect: "https://blog.example.com/$1"}
  - {path: /admin, answer: {status: 403, body: "not from here\n", content_type: text/plain}} # short form: the status
  - {path: [/css, /img], pool: static}
  - {pool: app}

# The keys for TLS session tickets. Distributors with the same keys can resume each other's sessions. Default: a random key, which no other
# distributor has. Either a file with one or several keys of 80 random bytes, of which the first issues tickets; it is read again when it
# changes. Or, in a cluster, the keys of a pool: see docs/tls-tickets.md.
session_tickets: {key_file: tickets.key}
# session_tickets: {pool: edge}   # any name that these distributors share, 1 to 63 of a-z, 0-9 and -

# Timeouts for client connections, each 10ms to 24h unless stated otherwise.
timeouts:
  request: 10s     # until the request header or the ClientHello is complete; default 10s. Then 408
  keep_alive: 60s  # between two requests; default 1m
  client: 30s      # without progress while the client must send or receive; default 30s
  tunnel: 1h       # idle time of gRPC and event streams, upgraded connections, and connections of tls and tcp listeners; default 1h
  drain: 30s       # for active requests and connections at a shutdown; 0s to 24h, default 30s
  upgrade: 168h    # for the connections of a process that "drover restart" has replaced; 0s to 8760h, default 168h
