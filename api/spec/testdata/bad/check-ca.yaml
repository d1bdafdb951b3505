# want: 8:46: services[0]: checks[0] ("tls"): ca: "ca.pem" is not an absolute path
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tls, server_name: a, ca: ca.pem}]
