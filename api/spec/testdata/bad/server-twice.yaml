# want: 10:31: services[0] ("web"): real_servers[1] ("web2"): address: 10.0.0.11:80 is already a real server of this service in line 9
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {name: web2, address: 10.0.0.11, weight: 2}
