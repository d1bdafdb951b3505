director: {interface: eth0}
http: {listen: "0.0.0.0:9180"}
cluster:
  key_file: cluster.key
  lease: 1s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
vips: [10.0.0.100]
services: [{name: web, address: 10.0.0.100, port: 80, checks: http, real_servers: [10.0.0.11, 10.0.0.12]}]
