# want: 8:17: services[0] ("web"): one_packet: needs protocol udp, not tcp
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    one_packet: true
    real_servers: [10.0.0.11, 10.0.0.12]
