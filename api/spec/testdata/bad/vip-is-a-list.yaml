# want: 4:5: vips[0]: expected a single value or a mapping, found a list
director: {interface: eth0}
vips:
  - [192.0.2.10]
services: []
