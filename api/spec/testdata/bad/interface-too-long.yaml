# want: 3:14: director: interface: "enp0s31f6.vlan1000" is too long: must be 1 to 15 bytes
director:
  interface: enp0s31f6.vlan1000
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
