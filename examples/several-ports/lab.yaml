title: One service on several ports
observe: |
  A persistent client reaches the same real server on every port of the service, without firewall rules, and other ports of the VIP
  stay closed. While that server drains, the client stays on it, as passive FTP requires; at the deadline, it moves to the other one.
timeout: 90s
networks:
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2, "fd00::2"]
    run:
      - {name: first, probe: connect, target: "10.0.0.100:80", every: 50ms, start: manual}
      - {name: last, probe: connect, target: "10.0.0.100:8010", every: 50ms, start: manual}
      - {name: six, probe: connect, target: "[fd00::100]:8010", every: 50ms, start: manual}
      - {name: closed, probe: connect, target: "10.0.0.100:8011", every: 50ms, start: manual}
  - name: director
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: first, probe: http, listen: "[::]:80"}
      - {name: last, probe: http, listen: "[::]:8010"}
      - {name: private, probe: http, listen: "[::]:8011"}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
scenario:
  # The client begins on web1.
  - run: {host: director, command: [drover, server, drain, web2]}
  - within: 20s
    until:
      - run: {host: director, command: [drover, list], output: '(?s)TCP +10.0.0.100:80,8000-8010 .*10.0.0.11\S* +Route +1 .*10.0.0.12\S* +Route +0 '}
  - name: begun
    start: [client/first, client/last, client/six, client/closed]
  - within: 20s
    until:
      - connections: {probe: client/first, since: begun, min_ok: 1}
  - run: {host: director, command: [drover, server, undrain, web2]}
  - name: both
    within: 20s
    until:
      - connections: {probe: client/last, since: both, min_ok: 10}
  - run: {host: director, command: [drover, server, drain, web1]}
  - name: draining
    within: 20s
    until:
      - connections: {probe: client/last, since: draining, min_ok: 10}
  - expect:
      - share: {probe: client/first, since: begun, server: web1, min: 100%}
      - share: {probe: client/last, since: begun, server: web1, min: 100%}
      - connections: {probe: client/last, since: begun, max_failed: 0}
      - connections: {probe: client/six, since: both, min_ok: 1, max_failed: 0}
      - connections: {probe: client/closed, since: begun, min_failed: 1, max_ok: 0}
      - run: {host: director, command: [sh, -c, "drover explain web; true"], output: '10.0.0.100:80,8000-8010'}
  - run: {host: director, command: [drover, server, drain, --deadline, 1s, web1]}
  - name: ending
    within: 20s
    until:
      - share: {probe: client/last, since: ending, server: web2, min: 10%}
  - stop: director/drover
  - expect:
      - run: {host: director, command: [sh, -c, "tc filter show dev eth0 ingress | grep drover"], exit: 1}
