# want: 7:15: services[0] ("web"): protocol: cannot be combined with fwmark: the rule that sets the mark selects the packets of the service
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 1
    protocol: udp
    real_servers: [10.0.0.11, 10.0.0.12]
