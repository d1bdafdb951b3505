# want: 5:23: services[0]: pool: requires a service with an address, because the VIPs of an fwmark are unknown
vips: [192.0.2.10]
director: {interface: eth0}
services:
  - {fwmark: 7, pool: web}
