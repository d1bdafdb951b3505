director: {interface: eth0}
vips: [10.0.0.100]
services:
  - name: syslog
    address: 10.0.0.100
    port: 514
    protocol: udp
    scheduler: rr
    checks: [{type: udp, send: are-you-there, interval: 500ms, timeout: 400ms}]
    health: {flap_hold: 0s, on_fail: weight_0}
    real_servers: [{name: log1, address: 10.0.0.11}, {name: log2, address: 10.0.0.12}]
