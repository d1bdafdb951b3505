# This has the alternative checks of docs/recipes.md; a test compares them.
director: {interface: eth0, drain_keeps_persistent: true}
vips: [10.0.0.100]
services:
  - name: ftp
    address: 10.0.0.100
    port: [21, 50000-50100]
    scheduler: rr
    persistence: 10m
    real_servers: [{name: one, address: 10.0.0.11}, {name: two, address: 10.0.0.12}]
    checks:
      - type: tcp
        interval: 15s
        steps:
          - expect: '(?m)^(220|421) '
          - {send: 'QUIT\r\n'}
  - name: redis
    address: 10.0.0.100
    port: 6379
    real_servers: [{name: one, address: 10.0.0.11}, {name: two, address: 10.0.0.12}]
    checks:
      - type: tcp
        selects_role: true
        steps:
          - {send: 'AUTH check none\r\nPING\r\n', expect: '\n\+PONG'}
          - {send: 'INFO replication\r\nQUIT\r\n', expect: 'role:master\s+connected_slaves:[1-9]\d*\s+(min_slaves_good_slaves:[1-9]|slave0)'}
  - name: mariadb
    address: 10.0.0.100
    port: 3306
    real_servers: [10.0.0.11]
    checks:
      - type: tcp
        steps:
          - send: '\x29\0\0\x01\0\x82\x08\0\0\0\0\x01\x21\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0check\0\0-\0\0\0\0\x03\x01\0\0\0\x01'
            expect: '\x07\x00\x00\x04\x00|\xff\x10\x04'
  - name: postgresql
    address: 10.0.0.100
    port: 5432
    real_servers: [10.0.0.11]
    checks:
      - {type: http, port: 8008, uri: /primary, path: rip, status: 200, selects_role: true}
      - {type: tcp, send: '\0\0\0\x08\x04\xd2\x16\x2f', expect: '^[SN]', interval: 15s}
  - name: ldap
    address: 10.0.0.100
    port: 389
    real_servers: [10.0.0.11]
    checks:
      - type: tcp
        steps:
          - send: '\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00'
            expect: '\x61.{1,5}\x0a\x01\x00'
          - send: '\x30\x05\x02\x01\x02\x42\x00'
  - name: imap
    address: 10.0.0.100
    port: 143
    real_servers: [10.0.0.11]
    checks:
      - type: tcp
        steps:
          - expect: '^\* OK'
          - {send: 'a LOGOUT\r\n', expect: 'a OK'}
