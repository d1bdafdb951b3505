# want: 9:13: services[1] ("again"): fwmark: FWM 1 is already a service in line 6
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    fwmark: 1
    real_servers: [10.0.0.11, 10.0.0.12]
  - name: again
    fwmark: 1
    real_servers: [10.0.0.11, 10.0.0.12]
