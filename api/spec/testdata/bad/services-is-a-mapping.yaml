# want: 5:3: services: expected a list, found a mapping
director: {interface: eth0}
vips: [192.0.2.10]
services:
  name: web
  address: 192.0.2.10
