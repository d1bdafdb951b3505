# want: 10:19: services[0] ("web"): real_servers[1] ("fd00::12%eth0"): address: "fd00::12%eth0" has a zone: write the address without %eth0
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: fd00::12%eth0, forwarding: tunnel}
