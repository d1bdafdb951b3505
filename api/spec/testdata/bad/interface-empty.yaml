# want: 3:14: director: interface: is empty: must be a name of 1 to 15 bytes
director:
  interface: ""
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
