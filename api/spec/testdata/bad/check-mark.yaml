# want: 8:32: services[0]: checks[0] ("tcp"): mark: requires path: rip, because with path: vip the mark selects the real server
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: tcp, mark: 7}]
