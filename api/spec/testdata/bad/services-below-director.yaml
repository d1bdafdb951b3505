# want: 4:3: director: unknown field "vips": it must have the same indentation as director:
director:
  interface: eth0
  vips: [192.0.2.10]
services: []
