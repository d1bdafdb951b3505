# want: 3:23: director: reconcile_interval: "often" is not a valid duration, such as 250ms or 5s, between 100ms and 1h0m0s
director:
  reconcile_interval: often
vips: []
services: []
