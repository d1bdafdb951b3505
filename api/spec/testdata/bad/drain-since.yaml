# want: 7:56: services[0]: real_servers[0] ("10.0.0.11"): drain: since: "yesterday" is not a time such as 2026-01-31T12:00:00Z (RFC 3339)
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [{address: 10.0.0.11, drain: {since: yesterday}}]
