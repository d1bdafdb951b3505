# want: 8:28: services[0] ("web"): persistence: netmask: 33 is out of range: must be between 1 and 32
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    persistence: {netmask: /33}
    real_servers: [10.0.0.11, 10.0.0.12]
