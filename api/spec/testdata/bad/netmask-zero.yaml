# want: 8:28: services[0] ("web"): persistence: netmask: 0.0.0.0 is not a mask: must be ones followed by zeros, 128.0.0.0 to 255.255.255.255
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    persistence: {netmask: 0.0.0.0}
    real_servers: [10.0.0.11, 10.0.0.12]
