# want: 7:12: services[0]: drain: configures how drains of the service end, such as {deadline: 1m, then: remove}; to drain a real server, set drain there
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    drain: true
    real_servers: [10.0.0.11]
