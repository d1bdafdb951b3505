# want: 1:1: services: is required: write services: [] if there are none
director: {interface: eth0}
vips: [192.0.2.10]
