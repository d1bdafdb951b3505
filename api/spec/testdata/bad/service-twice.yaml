# want: 10:14: services[1] ("again"): address: TCP 192.0.2.10:80 is already a service in line 6
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
  - name: again
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
