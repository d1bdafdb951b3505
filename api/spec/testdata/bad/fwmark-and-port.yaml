# want: 6:11: services[0] ("web"): port: cannot be combined with fwmark: the rule that sets the mark selects the packets of the service
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    port: 80
    fwmark: 1
    real_servers: [10.0.0.11, 10.0.0.12]
