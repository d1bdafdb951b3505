vips: [{address: 198.51.100.10, announce: none}]
services:
  - {name: web, address: 198.51.100.10, port: 80, pool: {blue: 100, green: 0}, checks: {type: http, timeout: 3s}}
  - {name: echo, address: 198.51.100.10, port: 7, pool: {blue: 100, green: 0}, checks: {type: tcp, timeout: 3s}}
