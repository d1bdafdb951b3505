# Example configuration of a standalone drover-director.
# All keys, with defaults and ranges:   man drover-director.yaml, or docs/reference/director.md
# Check a file on any machine:          drover validate director.yaml
# Show its changes to this host:        drover plan -f director.yaml

director:
  interface: eth0

# In a cluster, vips and services go into the specification instead, which "drover apply -f site.yaml" replicates.
vips: [192.0.2.10, 192.0.2.11]

services:
  - name: web
    address: 192.0.2.10
    port: [80, 443]
    scheduler: wrr
    min_servers: 1
    checks:
      - {type: http, port: 80, uri: /health}
    health: {slow_start: 30s, sorry_server: 10.0.0.99}
    drain: {deadline: 5m}
    real_servers:
      - {name: web1, address: 10.0.0.11}
      - {name: web2, address: 10.0.0.12, weight: 2}

  - name: dns
    address: 192.0.2.11
    port: 53
    protocol: udp
    one_packet: true
    checks: dns
    real_servers: [10.0.0.21, 10.0.0.22]
