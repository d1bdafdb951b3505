# want: 3:23: director: reconcile_interval: 50ms is out of range: must be between 100ms and 1h0m0s
director:
  reconcile_interval: 50ms
vips: []
services: []
