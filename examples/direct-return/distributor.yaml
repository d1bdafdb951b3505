listeners:
  - {address: 0.0.0.0, port: 443, protocol: tls}
pools:
  - {name: direct, return: direct, port: 443, real_servers: &servers [10.0.0.21, 10.0.0.22, 10.0.0.23]}
  - {name: relayed, port: 443, real_servers: *servers}
routes:
  - {server_name: direct.example.com, pool: direct}
  - {server_name: relayed.example.com, pool: relayed}
