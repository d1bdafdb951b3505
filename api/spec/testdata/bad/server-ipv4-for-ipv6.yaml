# want: 8:32: services[0] ("web"): real_servers[1] ("10.0.0.12"): address: 10.0.0.12 is IPv4, the service is IPv6: must be IPv6 unless forwarding is tunnel
director: {interface: eth0}
vips: [2001:db8::10]
services:
  - name: web
    address: 2001:db8::10
    port: 80
    real_servers: ["fd00::11", 10.0.0.12]
