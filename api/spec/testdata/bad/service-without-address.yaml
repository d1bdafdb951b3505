# want: 5:5: services[0] ("web"): needs an address with port, or an fwmark
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
