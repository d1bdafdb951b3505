# want: 3:17: director: vip_lifetime: 2500ms is not a whole number of seconds, between 2s and 1h0m0s
director:
  vip_lifetime: 2500ms
vips: []
services: []
