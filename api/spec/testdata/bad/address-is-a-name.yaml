# want: 6:14: services[0] ("web"): address: "www.example.com" is not an IPv4 or IPv6 address
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: www.example.com
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
