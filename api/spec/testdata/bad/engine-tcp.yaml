# want: 8:27: services[0] ("web"): persistence: engine: sip needs protocol udp, not tcp
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 5060
    persistence: {engine: sip}
    real_servers: [10.0.0.11, 10.0.0.12]
