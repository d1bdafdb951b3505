director: {interface: eth0}
http: {listen: "0.0.0.0:9180"}
cluster:
  label: routed
  key_file: cluster.key
  mode: priority
  voters: [{name: r1, address: 10.0.0.7}, {name: r2, address: 10.0.0.8}]
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips: [{address: 198.51.100.10, announce: bgp}, 10.0.0.102]
services: [{name: web, address: 198.51.100.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12]}]
