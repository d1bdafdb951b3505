http: {listen: "0.0.0.0:9181"}
listeners:
  - {address: 10.0.0.20, port: 80}
  - {address: 10.0.0.20, port: 443, protocol: https, certificates: [{cert: /run/cert.pem, key: /run/cert.key}]}
pools: [{name: app, port: 80, checks: http, real_servers: [10.0.0.11, 10.0.0.12]}]
routes: [{pool: app}]
