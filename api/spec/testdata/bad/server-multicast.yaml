# want: 11:9: services[0] ("web"): real_servers[1] ("ff02::1"): address: ff02::1 is a multicast address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    forwarding: tunnel
    real_servers: 
      - 10.0.0.11
      - ff02::1
