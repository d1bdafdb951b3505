# want: 3:17: director: vip_lifetime: 1s is out of range: must be between 2s and 1h0m0s
director:
  vip_lifetime: 1s
vips: []
services: []
