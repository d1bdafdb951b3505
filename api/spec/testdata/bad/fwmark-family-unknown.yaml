# want: 7:13: services[0] ("web"): family: "inet6" is not one of: ipv4, ipv6
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 1
    family: inet6
    real_servers: [10.0.0.11, 10.0.0.12]
