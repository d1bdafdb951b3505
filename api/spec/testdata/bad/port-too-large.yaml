# want: 7:11: services[0] ("web"): port: 65536 is out of range: must be between 0 and 65535
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 65536
    real_servers: [10.0.0.11, 10.0.0.12]
