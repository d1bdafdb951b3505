# want: 9:11: services[1] ("web"): name: "web" is already the name of a service in line 5
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
  - name: web
    address: 192.0.2.10
    port: 443
    real_servers: [10.0.0.11, 10.0.0.12]
