# want: 5:31: tickets[1] ("web"): pool: "web" is already configured in line 5
director: {interface: eth0}
vips: [192.0.2.10]
services: [{address: 192.0.2.10, port: 443, pool: web}]
tickets: [{pool: web}, {pool: web}]
