# want: 8:32: services[0]: checks[0] ("tcp"): bind: 2001:db8::1 is IPv6, the service is IPv4
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, bind: "2001:db8::1"}]
