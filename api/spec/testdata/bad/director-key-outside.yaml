# want: 2:1: unknown field "interface": it belongs below director:, indented
interface: eth0
vips: [192.0.2.10]
services: []
