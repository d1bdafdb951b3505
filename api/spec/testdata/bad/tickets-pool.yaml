# want: 5:11: tickets[0]: pool: is required
director: {interface: eth0}
vips: [192.0.2.10]
services: []
tickets: [{rotate: 1h}]
