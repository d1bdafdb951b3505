# want: 8:19: services[0] ("web"): real_servers: is required: write real_servers: [] if there are none
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
