# Imported from testdata/site.

timeouts: {keep_alive: 65s}
distributor: {access_log: {path: /var/log/nginx/access.log, format: combined}}
listeners:
  # testdata/site/sites-enabled/www:1: server
  - {address: 0.0.0.0, port: 80}
  # testdata/site/sites-enabled/www:5: server
  - address: 0.0.0.0
    port: 443
    protocol: https
    certificates: [{cert: /etc/letsencrypt/live/example.com/fullchain.pem, key: /etc/letsencrypt/live/example.com/privkey.pem}]
    compression: {algorithms: [gzip], types: [text/html, text/css, application/json], min_size: 20}
pools:
  # testdata/site/nginx.conf:36: upstream stable
  - {name: stable, balance: leastconn, timeout: 90s, real_servers: ['10.0.0.11:3000', '10.0.0.12:3000']}
  # testdata/site/nginx.conf:37: upstream beta
  - {name: beta, balance: roundrobin, timeout: 90s, real_servers: ['10.0.0.13:3000']}
  # testdata/site/nginx.conf:38: upstream canary
  - {name: canary, balance: roundrobin, timeout: 90s, real_servers: ['10.0.0.14:3000']}
routes:
  # testdata/site/sites-enabled/www:3: location /
  - {listener: 80, redirect: {location: 'https://{host}{path}{query}', status: 301}}
  # testdata/site/sites-enabled/www:11: location ^~ /admin/
  - {path: {exact: /admin}, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, redirect: {location: '/admin/{query}', status: 301}}
  # testdata/site/sites-enabled/www:25: location /api/
  - path: {exact: /api}
    header: {name: Origin, exact: 'https://app.example.com'}
    response_headers: {add: {Access-Control-Allow-Origin: '{header.Origin}'}}
    redirect: {location: '/api/{query}', status: 301}
  - {path: {exact: /api}, redirect: {location: '/api/{query}', status: 301}}
  # testdata/site/sites-enabled/www:20: location = /login
  - {path: {exact: /login}, client: 10.0.0.0/8, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: stable}
  - {path: {exact: /login}, rate_limit: {rate: 10/m, burst: 6}, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: stable}
  - {path: /admin/, client: 10.0.0.0/8, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: stable}
  - path: /admin/
    basic_auth: {users_file: /etc/nginx/htpasswd, realm: Staff}
    response_headers: {add: {Strict-Transport-Security: max-age=63072000}}
    pool: stable
  # testdata/site/sites-enabled/www:10: location ~ /\.ht
  - {path: {regexp: '/\.ht'}, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, answer: 403}
  - path: /api/
    header: {name: Origin, exact: 'https://app.example.com'}
    response_headers: {add: {Access-Control-Allow-Origin: '{header.Origin}'}}
    pool: beta
  - {path: /api/, pool: beta}
  # testdata/site/sites-enabled/www:31: location /
  - {percent: 10, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: canary}
  - {percent: 22.2222, response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: beta}
  - {response_headers: {add: {Strict-Transport-Security: max-age=63072000}}, pool: stable}
