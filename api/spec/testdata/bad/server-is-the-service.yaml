# want: 10:9: services[0] ("web"): real_servers[1] ("192.0.2.10"): address: 192.0.2.10 is the address of the service: must be the real server's own address
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - 192.0.2.10
