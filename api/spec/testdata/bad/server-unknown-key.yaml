# want: 10:30: services[0]: real_servers[1]: unknown field "wieght": did you mean weight?
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, wieght: 2}
