# want: 9:28: services[0]: health: sorry_server: local is a server on the director itself, at the port of the service: must have only the key address
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp]
    health: {sorry_server: {address: local, port: 8080}}
