# want: 10:47: services[0] ("web"): real_servers[1] ("10.0.0.12"): lower_threshold: 1 needs an upper_threshold: must be 0 without one
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, lower_threshold: 1}
