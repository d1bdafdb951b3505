# want: 8:13: services[0] ("web"): family: is only for services with an fwmark: the family follows from the address
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    family: ipv4
    real_servers: [10.0.0.11, 10.0.0.12]
