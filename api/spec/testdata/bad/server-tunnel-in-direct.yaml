# want: 10:38: services[0] ("web"): real_servers[1] ("10.0.0.12"): tunnel: is only for forwarding: tunnel, not direct
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, tunnel: gre}
