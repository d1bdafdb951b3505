title: Two directors behind bird and FRR, with IPv4 and IPv6
observe: |
  A router with bird and one with FRR distribute the connections to a VIP of each address family among two directors. A
  speaker is killed, another one hangs, a director fails and returns, and one is killed for good. Watch: no established
  connection breaks, of either family and behind either router. In the end, all real servers have failed.
timeout: 400s
networks:
  - {name: one, subnets: [192.0.2.0/24, "2001:db8:1::/64"]}
  - {name: two, subnets: [203.0.113.0/24, "2001:db8:2::/64"]}
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: c1
    role: client
    addresses: [192.0.2.2, "2001:db8:1::2"]
    gateways: [192.0.2.1, "2001:db8:1::1"]
    run: &clients
      - {name: web, probe: connect, target: "198.51.100.10:80", every: 100ms, timeout: 5s, start: manual}
      - {name: web6, probe: connect, target: "[2001:db8:100::10]:80", every: 100ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "198.51.100.10:7", count: 20, every: 500ms, timeout: 30s, start: manual}
      - {name: chat6, probe: stream, target: "[2001:db8:100::10]:7", count: 20, every: 500ms, timeout: 30s, start: manual}
  - name: c2
    role: client
    addresses: [203.0.113.2, "2001:db8:2::2"]
    gateways: [203.0.113.1, "2001:db8:2::1"]
    run: *clients
  - name: r1
    role: router
    addresses: [192.0.2.1, "2001:db8:1::1", 10.0.0.1, "fd00::1"]
    sysctls: &hash {net.ipv4.fib_multipath_hash_policy: 1, net.ipv6.fib_multipath_hash_policy: 1} # by address and port
    run:
      - {name: bird, command: [bird, -f, -c, bird.conf, -s, bird.ctl]}
  - name: r2
    role: router
    addresses: [203.0.113.1, "2001:db8:2::1", 10.0.0.2, "fd00::2"]
    sysctls: *hash
    run:
      - {name: frr, command: [sh, frr.sh, frr.conf], ready: {output: FRR is configured}}
  - name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6, "fd00::6"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "[::]:80"}
      - {name: echo, probe: echo, listen: "[::]:7"}
      - {name: shop, probe: http, listen: "0.0.0.0:8080"}
  - {<<: *web, name: web2, addresses: [10.0.0.12, "fd00::12"]}

scenario:
  - within: 40s
    until: &both
      - run: {host: r1, command: [ip, route, show, 198.51.100.10], output: 'via 10.0.0.5 (.|\n)*via 10.0.0.6 |via 10.0.0.6 (.|\n)*via 10.0.0.5 '}
      - run: {host: r1, command: [ip, -6, route, show, "2001:db8:100::10"], output: 'via fd00::5 (.|\n)*via fd00::6 |via fd00::6 (.|\n)*via fd00::5 '}
      - run: {host: r2, command: [ip, route, show, 198.51.100.10], output: 'via 10.0.0.5 (.|\n)*via 10.0.0.6 |via 10.0.0.6 (.|\n)*via 10.0.0.5 '}
      - run: {host: r2, command: [ip, -6, route, show, "2001:db8:100::10"], output: 'via fd00::5 (.|\n)*via fd00::6 |via fd00::6 (.|\n)*via fd00::5 '}
  - within: 20s
    until:
      - run: {host: r1, command: [birdc, -s, bird.ctl, show, bfd, sessions], output: '(?s)( Up .*){4}'}
      - run: {host: r2, command: [vtysh, -c, show bfd peers brief], output: '(?s)( up\b.*){4}'}
  - name: calm
    start: [c1/web, c1/web6, c1/chat, c1/chat6, c2/web, c2/web6, c2/chat, c2/chat6]
  - within: 30s
    until:
      - connections: {probe: c1/web, since: calm, min_ok: 20}
      - connections: {probe: c1/web6, since: calm, min_ok: 20}
      - connections: {probe: c2/web, since: calm, min_ok: 20}
      - connections: {probe: c2/web6, since: calm, min_ok: 20}

  - name: speaker-killed
    kill: d1/speaker
  - start: d1/speaker
  - wait: 3s
  - within: 20s
    until: *both

  - name: hangs
    pause: d2/speaker
  - within: 20s
    until: &one
      - run: {host: r1, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 .*via 10.0.0.5 '}
      - run: {host: r1, command: [ip, -6, route, show, "2001:db8:100::10"], output: '^2001:db8:100::10 .*via fd00::5 '}
      - run: {host: r2, command: [ip, route, show, 198.51.100.10], output: '^198.51.100.10 .*via 10.0.0.5 '}
      - run: {host: r2, command: [ip, -6, route, show, "2001:db8:100::10"], output: '^2001:db8:100::10 .*via fd00::5 '}
  - resume: d2/speaker
  - within: 40s
    until: *both

  - name: lost
    cut: d2
  - within: 20s
    until: *one
  - restore: d2
  - within: 40s
    until: *both

  # No director checks the real servers there: it is the last choice after 10 s, and has no routes after 45 s.
  - name: killed
    kill: d2/director
  - within: 20s
    until: *one
  - until:
      - run: {host: r1, command: [birdc, -s, bird.ctl, show, route, 198.51.100.10/32, all], output: 'as_path:( 65001){11}$'}
  - within: 60s
    until:
      - run: {host: r1, command: [sh, -c, "birdc -s bird.ctl show route 198.51.100.10/32 all | grep -c 'via 10.0.0.6'"], output: '^0$', exit: 1}
  - start: d2/director
  - within: 60s
    until: *both
  - expect:
      - streams: {probe: c1/chat, min_survived: 20, max_broken: 0}
      - streams: {probe: c1/chat6, min_survived: 20, max_broken: 0}
      - streams: {probe: c2/chat, min_survived: 20, max_broken: 0}
      - streams: {probe: c2/chat6, min_survived: 20, max_broken: 0}

  - stop: [web1/http, web1/echo, web1/shop]
  - stop: [web2/http, web2/echo]
  - within: 40s # panic_threshold: 100
    until:
      - run: {host: r1, command: [ip, route, show, 198.51.100.10], output: '\A\z'}
      - run: {host: r2, command: [ip, route, show, 198.51.100.10], output: '\A\z'}
  # With panic_threshold: 99, the last servers stay in service. Another site would be preferred.
  - within: 20s
    until:
      - run: {host: r1, command: [birdc, -s, bird.ctl, show, route, "2001:db8:100::10/128", all], output: 'as_path:( 65001){6}$'}
  - run: {host: r1, command: [ip, route, show, 198.51.100.11], output: '10.0.0.5 (.|\n)*10.0.0.6 |10.0.0.6 (.|\n)*10.0.0.5 '}
  - run: {host: c1, command: [curl, -sS, -m, "5", "http://198.51.100.11:8080/"], output: web2}
