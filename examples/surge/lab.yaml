title: A surge, its source, the ban and a failover
observe: |
  A crawler opens far more connections than the customers. drover top --clients names its network, and drover ban stops it, including its
  open connections. Watch: the customers notice nothing, the verdict stays healthy, and the ban holds when the active director loses its
  power, and when both restart. The crawler never reaches the service admin, and nobody reaches the directors' own port 22 at the VIP.
timeout: 300s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
  - {name: customers, subnets: [198.51.100.0/24]}
  - {name: crawlers, subnets: [203.0.113.0/24]}
hosts:
  - {name: router, role: router, addresses: [10.0.0.1, 198.51.100.1, 203.0.113.1]}
  - name: customer
    role: client
    addresses: [198.51.100.2]
    gateways: [198.51.100.1]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 500ms, timeout: 5s, start: manual}
      - {name: admin, probe: connect, target: "10.0.0.100:8080", every: 500ms, timeout: 5s, start: manual}
      - {name: ssh, probe: connect, target: "10.0.0.100:22", every: 500ms, timeout: 1s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 5, timeout: 60s, start: manual}
  - name: crawler
    role: client
    addresses: [203.0.113.7, 203.0.113.8]
    gateways: [203.0.113.1]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", from: [203.0.113.7, 203.0.113.8], every: 20ms, timeout: 1s, start: manual}
      - {name: admin, probe: connect, target: "10.0.0.100:8080", every: 200ms, timeout: 1s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 2, timeout: 5s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
      - {name: ssh, probe: http, listen: 0.0.0.0:22}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
      - {name: ssh, probe: http, listen: 0.0.0.0:22}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: admin, probe: http, listen: 0.0.0.0:8080}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - within: 60s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - run: {host: d1, command: [drover, status, --check]}
  - name: begun
    start: [customer/web, customer/admin, customer/ssh, customer/chat]

  # The surge, as the standby sees it.
  - name: surge
    start: [crawler/web, crawler/admin, crawler/chat]
  - within: 60s
    until:
      - connections: {probe: crawler/web, since: surge, min_ok: 150}
      - streams: {probe: crawler/chat, since: surge, min_survived: 2}
  - run: {host: d2, command: [drover, top, --clients], output: '(?m)^web .*\n  203\.0\.113\.0/24 '}
  - run: {host: d2, command: [drover, explain, --client, 198.51.100.2], output: '(?s)on real server web[12].*by persistence'}

  # The ban.
  - run: {host: d2, command: [drover, ban, 203.0.113.0/24, --for, 1h, --reason, crawler]}
  - wait: 1s # the limit for open connections
  - name: banned
    within: 30s
    until:
      - connections: {probe: crawler/web, since: banned, min_failed: 300}
  - expect:
      - connections: {probe: crawler/web, since: banned, max_ok: 0}
      - streams: {probe: crawler/chat, since: banned, max_broken: 2}
      - connections: {probe: customer/web, since: begun, min_ok: 10, max_failed: 0}
      - connections: {probe: customer/admin, since: begun, min_ok: 10, max_failed: 0}
      - run: {host: d1, command: [drover, status, --check]}
  - run: {host: d1, command: [drover, explain, --client, 203.0.113.7], output: "203.0.113.0/24 is banned at all VIPs.*crawler"}

  # A failover.
  - name: failed
    power_off: d1
  - within: 60s
    until:
      - connections: {probe: customer/web, since: failed, min_ok: 10}
      - streams: {probe: customer/chat, since: begun, min_survived: 5, max_broken: 0}

  # A restart of all directors.
  - kill: d2/drover
  - power_on: d1
  - start: d2/drover
  - name: restarted
    within: 90s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - connections: {probe: customer/web, since: restarted, min_ok: 10}
  - run: {host: d1, command: [drover, bans], output: '203\.0\.113\.0/24 +all .* crawler'}
  - expect:
      - connections: {probe: crawler/web, since: banned, max_ok: 0}

  - name: lifted
    run: {host: d1, command: [drover, unban, 203.0.113.0/24]}
  - within: 30s
    until:
      - connections: {probe: crawler/web, since: lifted, min_ok: 20}
  - expect:
      - connections: {probe: crawler/admin, since: surge, min_failed: 20, max_ok: 0}
      - connections: {probe: customer/ssh, since: begun, min_failed: 10, max_ok: 0}
