# want: 2:29: director: unknown field "intervall": did you mean reconcile_interval?
director: {interface: eth0, intervall: 5s}
vips: []
services: []
