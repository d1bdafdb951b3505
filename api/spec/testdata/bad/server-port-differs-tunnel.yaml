# want: 10:36: services[0] ("web"): real_servers[1] ("10.0.0.12"): port: 8080 differs from the service's port 80: forwarding: tunnel does not change ports (only masquerade does), must be 80
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, port: 8080, forwarding: tunnel}
