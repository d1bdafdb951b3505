# Imported from testdata/site.
# As with any distributor, servers get its own X-Forwarded- fields and WebSocket upgrades, paths are compared decoded, ambiguous requests
#     get 400, and its defaults apply to timeouts, retries and TLS parameters: see docs/reference/imports.md.
#
# testdata/site/nginx.conf:1: settings for all servers
#   line 31, approximated: split_clients $remote_addr $variant: the shares are the same, but a hash of the client's address selects other
#     clients for them

timeouts: {keep_alive: 65s, tunnel: 90s}
distributor: {access_log: {path: '-', format: combined}}
listeners:
  # testdata/site/sites-enabled/www:1: server
  - {address: 0.0.0.0, port: 80, header_limit: {size: 8k, buffers: 4}}
  # testdata/site/sites-enabled/www:5: server
  #   testdata/site/snippets/ssl.conf:1, approximated: ssl_certificate /etc/letsencrypt/live/example.com/fullchain.pem: certbot's renewal
  #     stops if it needs the old proxy; replace the listener's certificates with acme: {names: [...]}
  - address: 0.0.0.0
    port: 443
    protocol: https
    certificates: [{cert: /etc/letsencrypt/live/example.com/fullchain.pem, key: /etc/letsencrypt/live/example.com/privkey.pem}]
    header_limit: {size: 8k, buffers: 4}
    max_body_size: 1m
    compression: {algorithms: [gzip], types: [text/html, text/css, application/json], min_size: 20}
    request_headers: {remove: ['*.*', '*_*']}
    response_headers: {remove: [Server, 'X-Accel-*']}
pools:
  # testdata/site/nginx.conf:36: upstream stable
  - {name: stable, timeout: 90s, lenient_responses: true, buffer_requests: true, real_servers: ['10.0.0.11:3000', '10.0.0.12:3000']}
  # testdata/site/nginx.conf:37: upstream beta
  - name: beta
    balance: roundrobin
    timeout: 90s
    lenient_responses: true
    buffer_requests: true
    single_request: true
    real_servers: ['10.0.0.13:3000']
  # testdata/site/nginx.conf:38: upstream canary
  - name: canary
    balance: roundrobin
    timeout: 90s
    lenient_responses: true
    buffer_requests: true
    single_request: true
    real_servers: ['10.0.0.14:3000']
routes:
  - {header: {name: ':path', regexp: '^[^?]*/\.\.(?:[/?]|$)'}, answer: 400}
  - {method: TRACE, answer: 405}
  # testdata/site/sites-enabled/www:3: location /
  - {listener: 80, redirect: {location: 'https://{host}{path}{query}', status: 301}}
  # The conditions below would misread these values.
  - {header: {name: Origin, regexp: '[\x{17f}\x{212a}]'}, answer: 400}
  # The routes below cannot decode or normalize a path with parameters.
  - header:
      - {name: ':path', regexp: '^[^?]*;'}
      - {name: ':path', regexp: '^[^?]*(?:%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e)|%0[aA]|/\.?/)'}
    answer: 400
  # Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize.
  - path: {regexp: '^/admin/'}
    header: [{name: ':path', regexp: '^[^?]*/\.ht'}, {name: ':path', regexp: '^[^?]*;'}]
    not: {client: 10.0.0.0/8, header: {name: ':path', regexp: '^/admin/'}}
    answer: 403
  # testdata/site/sites-enabled/www:20: location = /login
  - path: {exact: /login}
    client: 10.0.0.0/8
    rewrite_location: false
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    pool: stable
  - path: {exact: /login}
    rate_limit: {rate: 10/m, burst: 6}
    rewrite_location: false
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    pool: stable
  # testdata/site/sites-enabled/www:11: location ^~ /admin/
  - path: {exact: /admin}
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    redirect: {location: '/admin/{query}', status: 301}
  # testdata/site/sites-enabled/www:25: location /api/
  - path: {exact: /api}
    header: {name: Origin, regexp: '(?i)^https://app\.example\.com$'}
    response_headers: {add: {Access-Control-Allow-Origin: '{header.Origin}'}}
    redirect: {location: '/api/{query}', status: 301}
  - {path: {exact: /api}, redirect: {location: '/api/{query}', status: 301}}
  - path: /admin/
    client: 10.0.0.0/8
    rewrite_location: false
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    pool: stable
  - path: /admin/
    basic_auth: {users_file: /etc/nginx/htpasswd, realm: Staff}
    rewrite_location: false
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    pool: stable
  # testdata/site/sites-enabled/www:10: location ~ /\.ht
  - {path: {regexp: '/\.ht'}, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, answer: 403}
  - path: /api/
    header: {name: Origin, regexp: '(?i)^https://app\.example\.com$'}
    rewrite_location: false
    response_headers: {add: {Access-Control-Allow-Origin: '{header.Origin}'}}
    pool: beta
  - {path: /api/, rewrite_location: false, pool: beta}
  # testdata/site/sites-enabled/www:31: location /
  - {percent: 10, rewrite_location: false, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: canary}
  - {percent: 22.2222, rewrite_location: false, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: beta}
  - {rewrite_location: false, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: stable}
