# want: 5:15: vips[1]: address: 192.0.2.10 is already a VIP in line 4
director: {interface: eth0}
vips:
  - 192.0.2.10
  - {address: 192.0.2.10/24, interface: eth1}
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11, 10.0.0.12]
