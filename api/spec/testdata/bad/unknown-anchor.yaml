# want: 4:11: *web is undefined: there is no &web before it
director: {interface: eth0}
vips: [192.0.2.10]
services: *web
