# want: 10:38: services[0] ("web"): real_servers[1] ("10.0.0.12"): weight: "1.5" is not a whole number between 0 and 65535
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, weight: 1.5}
