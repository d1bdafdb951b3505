vips: [10.0.0.100]
services:
  - {name: tls, address: 10.0.0.100, port: 443, pool: distributors, checks: tcp}
