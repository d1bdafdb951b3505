# want: 10:9: services[0] ("web"): real_servers[1] ("127.0.0.1"): address: 127.0.0.1 is a loopback address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - 127.0.0.1
