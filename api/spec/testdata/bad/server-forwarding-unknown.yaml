# want: 10:42: services[0] ("web"): real_servers[1] ("10.0.0.12"): forwarding: "dr" is not one of: direct, tunnel, masquerade; did you mean direct?
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, forwarding: dr}
