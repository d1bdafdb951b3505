# want: 3:23: director: reconcile_interval: "5" has no unit: write 5s, between 100ms and 1h0m0s
director:
  reconcile_interval: 5
vips: []
services: []
