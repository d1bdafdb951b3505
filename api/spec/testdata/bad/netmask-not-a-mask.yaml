# want: 8:28: services[0] ("web"): persistence: netmask: "wide" is neither a prefix length between 1 and 32 nor a mask such as 255.255.255.0
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    persistence: {netmask: wide}
    real_servers: [10.0.0.11, 10.0.0.12]
