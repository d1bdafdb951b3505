# want: 9:32: services[0] ("web"): scheduler_flags: "flag-2" is set twice
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: sh
    scheduler_flags: [sh-port, flag-2]
    real_servers: [10.0.0.11, 10.0.0.12]
