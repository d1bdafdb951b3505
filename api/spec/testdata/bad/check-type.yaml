# want: 8:14: services[0]: checks[0] ("ping"): type: "ping" is not one of: tcp, tls, http, https, grpc, grpcs, dns, udp, smtp, icmp, script
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [ping]
