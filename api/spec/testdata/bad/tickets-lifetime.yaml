# want: 5:45: tickets[0] ("web"): lifetime: 3h is out of range: must be between 1h30m0s and 2h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services: [{address: 192.0.2.10, port: 443, pool: web}]
tickets: [{pool: web, rotate: 1h, lifetime: 3h}]
