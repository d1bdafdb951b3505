# want: 4:5: vips[0]: unknown field "iface": expected one of: address, interface, group, announce, other_ports
vips:
  - address: 192.0.2.10
    iface: eth0
services: []
