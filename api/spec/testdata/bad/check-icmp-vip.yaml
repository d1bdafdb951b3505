# want: 8:33: services[0]: checks[0] ("icmp"): path: vip is not supported for checks of type icmp
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: icmp, path: vip}]
