# Every key of a check that 0.10 knows. checks.txt is what 0.10.0 makes of this file: never regenerate it.
vips: [192.0.2.10]
services:
  - name: defaults
    address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [tcp, http, grpc, dns, smtp, icmp, {type: tls, verify: false}, {type: udp, send: a}, {type: script, command: /bin/true}]
  - name: all
    address: 192.0.2.10
    port: 81
    real_servers: [10.0.0.11]
    checks:
      - {type: tcp, path: rip, port: 82, bind: 10.0.0.5, mark: 7, interval: 1m, fast_interval: 2s, timeout: 3s, rise: 4, fall: 5}
      - {type: tcp, send: "\xff\r\n", expect: "^it's", selects_role: true}
      - {type: tls, steps: [{expect: a}, {send: b}], server_name: a.example, ca: /ca, cert: /cert, key: /key}
      - {type: https, method: HEAD, uri: "/a?b", host: "büro.example:81", headers: ["a: b", "C: d"], status: [200, 300-399], body: ok}
      - {type: http, weight_header: x-weight}
      - {type: grpcs, service: a.B, verify: false}
      - {type: dns, name: a.example, record: A, protocol: udp}
      - {type: udp, send: 'a\b', expect: c, require_reply: false}
      - {type: udp, steps: [{send: '\x00', expect: c}]}
      - {type: smtp, helo: a.example}
      - {type: script, command: [/bin/a, "-b", "no"], user: root, min_weight: 0, max_weight: 9}
  - {name: udp, address: 192.0.2.10, port: 53, protocol: udp, real_servers: [10.0.0.11], checks: [dns, {type: dns, protocol: tcp}]}
  - {name: persistent, address: 192.0.2.10, port: 83, persistence: 5m, real_servers: [10.0.0.11], checks: tcp, health: {on_fail: remove}}
