# want: 7:11: services[0] ("web"): port: 0 means all ports and requires persistence: without it must be between 1 and 65535
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 0
    real_servers: [10.0.0.11, 10.0.0.12]
