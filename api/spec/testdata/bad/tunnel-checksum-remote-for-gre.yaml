# want: 9:35: services[0] ("web"): tunnel: checksum: "remote" is not one of: true, false
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    tunnel: {type: gre, checksum: remote}
    real_servers: [10.0.0.11, 10.0.0.12]
