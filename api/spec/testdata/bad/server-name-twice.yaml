# want: 10:16: services[0] ("web"): real_servers[1] ("a"): name: "a" is already the name of a real server of this service in line 9
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - {name: a, address: 10.0.0.11}
      - {name: a, address: 10.0.0.12}
