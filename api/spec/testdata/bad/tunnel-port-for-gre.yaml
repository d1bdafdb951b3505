# want: 9:31: services[0] ("web"): tunnel: port: is only for type gue, not gre
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    tunnel: {type: gre, port: 6080}
    real_servers: [10.0.0.11, 10.0.0.12]
