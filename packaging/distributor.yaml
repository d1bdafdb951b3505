# Example configuration of a standalone drover-distributor.
# All keys, with defaults and ranges:   man drover-distributor.yaml, or docs/reference/distributor.md
# Check a file on any machine:          drover validate distributor.yaml
# Show the route of a request:          drover route --config distributor.yaml URL

distributor:
  access_log: /var/log/drover/access.json

listeners:
  - {name: http, address: 0.0.0.0, port: 80}
  - name: https
    address: 0.0.0.0
    port: 443
    protocol: https
    certificates:
      - {cert: site.pem, key: site.key}
    compression: true
    max_body_size: 10MiB

pools:
  - name: app
    port: 8080
    checks: {type: http, uri: /health}
    real_servers: [10.0.0.11, 10.0.0.12]
  - name: static
    port: 80
    real_servers: [10.0.0.21, 10.0.0.22]

# The first matching route is used.
routes:
  - {listener: http, redirect: {location: "https://{host}{path}{query}", status: 301}}
  - {path: [/css, /img], pool: static}
  - {path: /login, rate_limit: 10/m, pool: app}
  - {pool: app}
