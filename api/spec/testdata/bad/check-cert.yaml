# want: 8:48: services[0]: checks[0] ("tls"): cert: cert and key must be set together
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tls, server_name: a, cert: /a}]
