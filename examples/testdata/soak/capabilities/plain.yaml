director: {interface: eth0}
vips: [10.0.0.102]
services:
  - {name: echo, address: 10.0.0.102, port: 7, checks: tcp, real_servers: [10.0.0.11]}
  - {name: recent, address: 10.0.0.102, port: 9, scheduler: twos, checks: tcp, real_servers: [10.0.0.11]}
