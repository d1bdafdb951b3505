# want: 9:1: mapping key "vips" already defined at [3:1]
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
vips: []
