# want: 3:5: vips[0]: interface: is required, here or as the default in director: interface
vips:
  - 192.0.2.10
  - 192.0.2.11
services: []
