# want: 10:9: services[0] ("web"): real_servers[1] ("web2"): address: is required
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {name: web2, weight: 2}
