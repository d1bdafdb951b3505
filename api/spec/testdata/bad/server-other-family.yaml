# want: 10:9: services[0] ("web"): real_servers[1] ("fd00::12"): address: fd00::12 is IPv6, the service is IPv4: must be IPv4 unless forwarding is tunnel
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - fd00::12
