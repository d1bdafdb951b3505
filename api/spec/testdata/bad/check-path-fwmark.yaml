# want: 5:72: services[0]: checks[0] ("tcp"): path: vip requires a service with an address, because the VIPs of an fwmark are unknown
director: {interface: eth0}
vips: []
services:
  - {fwmark: 7, real_servers: [], checks: [{type: tcp, port: 80, path: vip}]}
