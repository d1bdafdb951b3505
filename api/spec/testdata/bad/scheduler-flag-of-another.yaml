# want: 9:23: services[0] ("web"): scheduler_flags: "sh-fallback" belongs to the scheduler sh, and this one is mh: expected one of: mh-fallback, mh-port, flag-1, flag-2, flag-3
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: mh
    scheduler_flags: [sh-fallback]
    real_servers: [10.0.0.11, 10.0.0.12]
