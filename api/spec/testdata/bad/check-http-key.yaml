# want: 8:31: services[0]: checks[0] ("tcp"): uri: is only for checks of type http, https, not tcp
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, uri: /health}]
