# want: 8:32: services[0]: checks[0] ("http"): uri: "health" must begin with a slash and be at most 4096 printable ASCII characters without spaces
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: http, uri: health}]
