# want: 7:49: services[0]: real_servers[0]: drain: unknown field "until": expected one of: since, deadline, then, settle, self
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [{address: 10.0.0.11, drain: {until: 30s}}]
