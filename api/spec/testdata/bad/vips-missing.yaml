# want: 1:1: vips: is required: write vips: [] if there are none
director: {interface: eth0}
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
