# want: 6:13: services[0] ("web"): fwmark: 0 is out of range: must be between 1 and 4294967295
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 0
    real_servers: [10.0.0.11, 10.0.0.12]
