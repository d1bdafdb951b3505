# want: 5:5: services[0] ("web"): port: is required
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    real_servers: [10.0.0.11, 10.0.0.12]
