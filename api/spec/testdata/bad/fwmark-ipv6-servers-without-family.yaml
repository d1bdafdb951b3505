# want: 7:20: services[0] ("web"): real_servers[0] ("fd00::11"): address: fd00::11 is IPv6, the service is IPv4: must be IPv4 unless forwarding is tunnel, or the service must have family: ipv6
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 1
    real_servers: ["fd00::11"]
