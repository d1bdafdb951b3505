# want: 7:47: services[0] ("web"): real_servers[0] ("10.0.0.11"): port: 80 differs from the service's port, which is 0 by fwmark: forwarding: direct does not change ports (only masquerade does), must be 0
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 1
    real_servers: [{address: 10.0.0.11, port: 80}]
