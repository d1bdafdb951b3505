# want: 8:18: services[0] ("web"): persistence: timeout: "300" has no unit: write 300s, between 1s and 744h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    persistence: 300
    real_servers: [10.0.0.11, 10.0.0.12]
