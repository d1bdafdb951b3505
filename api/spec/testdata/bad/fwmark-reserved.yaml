# want: 5:14: services[0]: fwmark: 1146224641 is one of the marks that health checks use, 1146224640 to 1146290175: choose another, or change the range with director: check_mark
director: {interface: eth0}
vips: []
services:
  - {fwmark: 1146224641, real_servers: []}
