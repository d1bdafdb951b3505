# want: 9:13: services[0] ("web"): tunnel: port: is required
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    tunnel: gue
    real_servers: [10.0.0.11, 10.0.0.12]
