# want: 3:12: director: on_stop: "drop" is not one of: release, keep
director:
  on_stop: drop
vips: []
services: []
