# want: 3:14: director: interface: "eth0/1" cannot be the name of an interface: must be 1 to 15 printable ASCII characters without slash, colon and space
director:
  interface: eth0/1
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
