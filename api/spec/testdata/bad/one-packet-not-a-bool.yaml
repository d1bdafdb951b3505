# want: 9:17: services[0] ("web"): one_packet: "maybe" is neither true nor false
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    protocol: udp
    one_packet: "maybe"
    real_servers: [10.0.0.11, 10.0.0.12]
