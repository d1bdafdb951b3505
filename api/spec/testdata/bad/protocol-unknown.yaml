# want: 8:15: services[0] ("web"): protocol: "icmp" is not one of: tcp, udp, sctp
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    protocol: icmp
    real_servers: [10.0.0.11, 10.0.0.12]
