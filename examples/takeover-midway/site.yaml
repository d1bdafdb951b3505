vips: [10.0.0.100]
services:
  - name: web
    address: 10.0.0.100
    port: 80
    scheduler: wrr
    checks:
      - {type: http, uri: /, interval: 500ms, fast_interval: 200ms, timeout: 1s, rise: 2, fall: 3}
    health: {slow_start: 30s, flap_hold: 0s, panic_threshold: 60}
    real_servers:
      - {name: web1, address: 10.0.0.11}
      - {name: web2, address: 10.0.0.12}
      - {name: web3, address: 10.0.0.13}
  - name: echo
    address: 10.0.0.100
    port: 7
    scheduler: rr
    drain: {deadline: 60s}
    real_servers:
      - {name: web1, address: 10.0.0.11}
      - {name: web2, address: 10.0.0.12}
