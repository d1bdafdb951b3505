# want: 8:32: services[0]: checks[0] ("dns"): name: "a..b." is not a domain name
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: dns, name: "a..b"}]
