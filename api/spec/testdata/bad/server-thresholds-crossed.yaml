# want: 10:69: services[0] ("web"): real_servers[1] ("10.0.0.12"): lower_threshold: 1000 is above the upper_threshold: must be between 0 and 800
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: 
      - 10.0.0.11
      - {address: 10.0.0.12, upper_threshold: 800, lower_threshold: 1000}
