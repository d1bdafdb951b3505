# want: 10:9: services[0]: real_servers[1]: expected a single value or a mapping, found a list
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - [10.0.0.12, 10.0.0.13]
