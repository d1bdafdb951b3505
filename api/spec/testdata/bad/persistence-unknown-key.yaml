# want: 8:19: services[0]: persistence: unknown field "time": expected one of: timeout, netmask, engine
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    persistence: {time: 300s}
    real_servers: [10.0.0.11, 10.0.0.12]
