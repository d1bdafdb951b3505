# want: 9:27: services[0] ("web"): persistence: engine: "http" is not one of: sip
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 5060
    protocol: udp
    persistence: {engine: http}
    real_servers: [10.0.0.11, 10.0.0.12]
