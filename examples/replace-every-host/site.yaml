vips: [10.0.0.100]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, pool: web}
  - {name: chat, address: 10.0.0.100, port: 7, scheduler: rr, pool: web}
  - name: ledger # only changes.sh uses this service
    address: 10.0.0.100
    port: 81
    real_servers:
      - 10.0.0.99
