title: bird and FRR on the directors
observe: |
  Two directors have anycast VIPs with announce: none on lo, and bird on one of them and FRR on the other advertise the
  addresses there. A director in maintenance removes them from lo and keeps serving until the router sends no more packets.
  The last director keeps them. Watch: no connection fails during maintenance, stops and starts.
timeout: 240s
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8:1::/64"]}
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2, "2001:db8:1::2"]
    gateways: [192.0.2.1, "2001:db8:1::1"]
    run:
      - {name: web, probe: connect, target: "198.51.100.10:80", every: 100ms, timeout: 5s, start: manual}
      - {name: web6, probe: connect, target: "[2001:db8:100::10]:80", every: 100ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "198.51.100.10:7", count: 20, every: 500ms, timeout: 30s, start: manual}
      - {name: chat6, probe: stream, target: "[2001:db8:100::10]:7", count: 20, every: 500ms, timeout: 30s, start: manual}
  - name: router
    role: router
    addresses: [192.0.2.1, "2001:db8:1::1", 10.0.0.1, "fd00::1"]
    sysctls: {net.ipv4.fib_multipath_hash_policy: 1, net.ipv6.fib_multipath_hash_policy: 1} # by address and port
    run:
      - {name: bird, command: [bird, -f, -c, router.conf, -s, bird.ctl]}
      - {name: paths, command: [ip, -ts, monitor, route]}
  - name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: bird, command: [bird, -f, -c, bird.conf, -s, bird.ctl]}
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6, "fd00::6"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: frr, command: [sh, frr.sh, frr.conf], ready: {output: FRR is configured}}
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "[::]:80"}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - {<<: *web, name: web2, addresses: [10.0.0.12, "fd00::12"]}

scenario:
  - within: 40s
    until: &both
      - run: {host: router, command: [ip, route, show, 198.51.100.10], output: 'via 10.0.0.5 (.|\n)*via 10.0.0.6 |via 10.0.0.6 (.|\n)*via 10.0.0.5 '}
      - run: {host: router, command: [ip, -6, route, show, "2001:db8:100::10"], output: 'via fd00::5 (.|\n)*via fd00::6 |via fd00::6 (.|\n)*via fd00::5 '}
  - within: 20s
    until:
      - run: {host: router, command: [birdc, -s, bird.ctl, show, bfd, sessions], output: '(?s)( Up .*){4}'}
  - name: begin
    start: [client/web, client/web6, client/chat, client/chat6]
  - within: 30s
    until:
      - connections: {probe: client/web, since: begin, min_ok: 10}
      - connections: {probe: client/web6, since: begin, min_ok: 10}

  - run: {host: d1, command: [drover, maintenance, "on"]}
  - within: 10s
    until:
      - run: {host: router, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 via 10.0.0.6 '}
      - run: {host: router, command: [ip, -6, route, show, "2001:db8:100::10"], output: '^2001:db8:100::10 via fd00::6 '}
      - run: {host: d1, command: [drover, status], output: 'd1 +none .* not preferred \(d1 is in maintenance'}
  - run: {host: d1, command: [drover, maintenance, "off"]}
  - within: 20s
    until: *both

  - stop: d2/drover
  - run: {host: router, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 via 10.0.0.5 '}
  - run: {host: d1, command: [drover, maintenance, "on"]} # there is only one director left: the VIPs stay
  - wait: 3s
  - run: {host: router, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 via 10.0.0.5 '}
  - run: {host: d1, command: [drover, maintenance, "off"]}
  - start: d2/drover
  - within: 30s
    until: *both
  - expect:
      - connections: {probe: client/web, since: begin, max_failed: 0}
      - connections: {probe: client/web6, since: begin, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
      - streams: {probe: client/chat6, min_survived: 20, max_broken: 0}

  # No director checks the real servers there: after 15 s the VIPs are removed.
  - kill: d2/drover
  - within: 30s
    until:
      - run: {host: router, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 via 10.0.0.5 '}
      - address: {host: d2, address: 198.51.100.10, present: false}
  - start: d2/drover
  - within: 30s
    until: *both

  # No real server is up, and panic_threshold is 100: the router rejects clients immediately.
  - stop: [web1/http, web1/echo]
  - wait: 5s
  - stop: [web2/http, web2/echo]
  - within: 30s
    until:
      - run: {host: router, command: [ip, route, show, 198.51.100.10], output: '\A\z'}
