# want: 6:14: services[0] ("web"): address: "192.0.2.10:80" has a port: write the address 192.0.2.10 and port: 80
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10:80
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
