# want: 8:5: services[0]: unknown field "schedular": did you mean scheduler?
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    schedular: rr
    real_servers: [10.0.0.11, 10.0.0.12]
