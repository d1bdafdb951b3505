# want: 8:19: services[0]: real_servers: expected a list, found a single value
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 10.0.0.11
