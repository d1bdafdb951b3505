# want: 11:36: services[0] ("web"): real_servers[1] ("10.0.0.12"): port: 80 differs from the service's port 0: the kernel keeps the port of each connection, must be 0
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 0
    persistence: 300s
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, port: 80, forwarding: masquerade}
