# want: 9:20: services[0] ("web"): tunnel: type: "vxlan" is not one of: ipip, gue, gre
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    tunnel: {type: vxlan}
    real_servers: [10.0.0.11, 10.0.0.12]
