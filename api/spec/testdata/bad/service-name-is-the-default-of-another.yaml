# want: 9:13: services[1]: name: "FWM 7" is already the name of a service in line 5
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: FWM 7
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
  - fwmark: 7
    real_servers: [10.0.0.11]
