# want: 8:14: services[0]: checks[0] ("tls"): server_name: is required to verify the certificate: write the name in the certificate, or verify: false
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tls]
