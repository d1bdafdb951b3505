# want: 8:33: services[0]: checks[0] ("http"): body: "(" is not a regular expression of 1 to 4096 characters: error parsing regexp: missing closing ): `(`
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: http, body: "("}]
