# want: 8:13: services[0] ("web"): fwmark: cannot be combined with address: a service has one of them
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    fwmark: 1
    real_servers: [10.0.0.11, 10.0.0.12]
