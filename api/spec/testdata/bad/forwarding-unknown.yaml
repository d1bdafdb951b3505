# want: 8:17: services[0] ("web"): forwarding: "nat" is not one of: direct, tunnel, masquerade; did you mean masquerade?
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: nat
    real_servers: [10.0.0.11, 10.0.0.12]
