# want: 9:15: services[0]: adaptive: is not supported by the scheduler fo, which uses weights as priorities: use wlc or wrr
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    pool: web
    scheduler: fo
    adaptive: true
