# want: 10:9: services[0] ("web"): real_servers[1] ("169.254.0.12"): address: 169.254.0.12 is a link-local address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - 169.254.0.12
