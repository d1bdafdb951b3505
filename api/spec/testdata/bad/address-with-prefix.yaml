# want: 6:14: services[0] ("web"): address: "192.0.2.10/32" has a prefix length: write the address 192.0.2.10
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10/32
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
