# want: 8:37: services[0]: checks[0] ("http"): headers: set the header Host with host: a
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: http, headers: ["Host: a"]}]
