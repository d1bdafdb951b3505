# want: 6:14: services[0] ("web"): address: 255.255.255.255 is the broadcast address: must be a unicast address that other hosts can reach
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 255.255.255.255
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
