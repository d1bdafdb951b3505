director:
  interface: eth0
  notify: [{name: hook, webhook: "http://10.0.0.12/"}]
http: {listen: "0.0.0.0:9180", server_metrics: false}
vips: [10.0.0.101]
services: [{name: web, address: 10.0.0.101, port: 80, checks: http, real_servers: [10.0.0.11, 10.0.0.12]}]
