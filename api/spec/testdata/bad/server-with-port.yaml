# want: 10:19: services[0] ("web"): real_servers[1] ("10.0.0.12:80"): address: "10.0.0.12:80" has a port: write the address 10.0.0.12 and port: 80
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: "10.0.0.12:80", port: 81}
