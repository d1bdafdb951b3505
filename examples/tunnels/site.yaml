vips: [10.0.0.101, 10.0.0.102, 10.0.0.103, "fd00::101", "fd00::102", "fd00::103"]
services:
  - {name: ipip4, address: 10.0.0.101, port: 7, pool: web, forwarding: tunnel}
  - {name: gue4, address: 10.0.0.102, port: 7, pool: web, forwarding: tunnel, tunnel: {type: gue, port: 6080}, checks: tcp}
  - {name: gre4, address: 10.0.0.103, port: [7, 80], pool: web, forwarding: tunnel, tunnel: gre}
  - {name: udp4, address: 10.0.0.103, port: 7, protocol: udp, pool: web, forwarding: tunnel, tunnel: gre}
  - {name: ipip6, address: "fd00::101", port: 7, pool: web, forwarding: tunnel, checks: tcp}
  - {name: gue6, address: "fd00::102", port: [7, 80], pool: web, forwarding: tunnel, tunnel: {type: gue, port: 6080}}
  - {name: gre6, address: "fd00::103", port: 7, pool: web, forwarding: tunnel, tunnel: gre, checks: tcp}
