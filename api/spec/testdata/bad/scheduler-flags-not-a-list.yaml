# want: 9:22: services[0]: scheduler_flags: expected a list, found a mapping
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: mh
    scheduler_flags: {mh-port: true}
    real_servers: [10.0.0.11, 10.0.0.12]
