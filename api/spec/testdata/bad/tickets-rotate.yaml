# want: 5:31: tickets[0] ("web"): rotate: 1s is out of range: must be between 10s and 84h0m0s
director: {interface: eth0}
vips: [192.0.2.10]
services: [{address: 192.0.2.10, port: 443, pool: web}]
tickets: [{pool: web, rotate: 1s}]
