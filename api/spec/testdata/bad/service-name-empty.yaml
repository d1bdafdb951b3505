# want: 5:11: services[0]: name: "" is not a name: must be 1 to 63 ASCII letters, digits, dots, hyphens, underscores and spaces, starting with a letter or digit
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: ""
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
