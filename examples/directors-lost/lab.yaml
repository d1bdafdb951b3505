title: All directors fail at once, and clients keep their connections
observe: |
  Both directors lose their power, and with it all information about which client is connected to which real server. When the
  power is back, the first active director asks the real servers for their connections, and 50 streams continue: no client
  has to reconnect. "drover events" shows their number. Then one of the directors fails: the other one learns from the real
  servers which connections have ended, and does not count them.
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 3s}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 50, every: 200ms, timeout: 30s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
scenario:
  - name: calm
    within: 20s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}
  - start: client/chat
  - wait: 1s
  - name: lost
    power_off: d1
  - power_off: d2
  - wait: 1s
  - power_on: d1
  - power_on: d2
  - name: back
    within: 20s
    until:
      - connections: {probe: client/web, since: back, min_ok: 50}
  # A client retransmits after 200 ms, and then after twice as long each time (RFC 6298). A client whose connection were
  # unknown would be silent until now, and then be refused.
  - wait: 7s
  - expect:
      - streams: {probe: client/chat, since: lost, min_survived: 50, max_broken: 0, max_stall: 9s}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d2, command: [drover, status, --check]}
  - run: {host: d1, command: [drover, events]}
  - run: {host: d2, command: [drover, events]}

  # A failed director cannot report the connections that ended last. Each would count for 15 minutes, and a drain would wait
  # for it.
  - within: 30s
    until:
      - run: {host: d2, command: [drover, promote, d1], output: "d1 is active"}
  - wait: 4s # until the kernels have synchronised the earlier connections
  - name: one-lost
    power_off: d1
  - within: 20s
    until:
      - connections: {probe: client/web, since: one-lost, min_ok: 50}
  - within: 60s
    until:
      - run: {host: d2, command: [drover, status, --check], exit: 1, output: 'd1 could not take over'}
  - stop: client/web
  - within: 10s
    until:
      - run: {host: d2, command: [ipvsadm, -Ln], output: '(?s)10.0.0.11:80 +Route +1 +0 .*10.0.0.12:80 +Route +1 +0 '}
