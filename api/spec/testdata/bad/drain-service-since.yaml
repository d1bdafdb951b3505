# want: 7:20: services[0]: drain: since: is only allowed for a real server: a service as a whole is not drained
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    drain: {since: "2026-01-31T12:00:00Z"}
    real_servers: [10.0.0.11]
