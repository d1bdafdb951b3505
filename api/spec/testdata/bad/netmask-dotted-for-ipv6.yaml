# want: 8:28: services[0] ("web"): persistence: netmask: "255.255.255.0" is not a prefix length between 1 and 128
director: {interface: eth0}
vips: [2001:db8::10]
services:
  - name: web
    address: 2001:db8::10
    port: 80
    persistence: {netmask: 255.255.255.0}
    real_servers: ["fd00::11"]
