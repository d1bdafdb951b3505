# want: 9:24: services[0] ("web"): tunnel: checksum: is only for types gue and gre, not ipip
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    tunnel: {checksum: true}
    real_servers: [10.0.0.11, 10.0.0.12]
