# want: 5:44: services[0]: checks[0] ("tcp"): port: is required, because the service has no port
director: {interface: eth0}
vips: []
services:
  - {fwmark: 7, real_servers: [], checks: [tcp]}
