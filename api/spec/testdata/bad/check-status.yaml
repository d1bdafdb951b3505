# want: 8:41: services[0]: checks[0] ("http"): status: "999" is not a status or a range such as 200 or 200-399: must be between 100 and 599
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: http, status: [200, 999]}]
