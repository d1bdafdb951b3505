vips: [10.0.0.100]
services:
  - {name: chat, address: 10.0.0.100, port: 7, scheduler: rr, pool: app, checks: {type: tcp, timeout: 5s}, drain: {then: remove}}
  - {name: unchecked, address: 10.0.0.100, port: 8, pool: app}
