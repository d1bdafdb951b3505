title: Shares of an anycast service change, and a director fails
observe: |
  A router divides the connections between two directors, which use mh. Each shift changes the table of mh, so the hash no longer finds
  the servers of older connections. Then d1 loses power, and its connections move to d2. Watch: no connection breaks or fails.
timeout: 300s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2]
    gateways: [192.0.2.1]
    run:
      - {name: web, probe: connect, target: "198.51.100.10:80", every: 25ms, timeout: 10s, start: manual}
      - {name: early, probe: stream, target: "198.51.100.10:7", count: 20, every: 500ms, timeout: 30s, start: manual}
      - {name: late, probe: stream, target: "198.51.100.10:7", count: 20, every: 500ms, timeout: 30s, start: manual}
  - name: router
    role: router
    addresses: [192.0.2.1, 10.0.0.1]
    sysctls: {net.ipv4.fib_multipath_hash_policy: 1} # by address and port
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - {<<: *director, name: d2, addresses: [10.0.0.6]}
  - name: blue1
    role: real-server
    addresses: [10.0.0.11]
    gateways: [10.0.0.1]
    run:
      - {name: agent, command: [drover-realserver, --config, voter.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
      - &echo {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: blue2
    role: real-server
    addresses: [10.0.0.12]
    gateways: [10.0.0.1]
    run:
      - {name: agent, command: [drover-realserver, --config, blue.yaml], ready: {notify: true}}
      - *http
      - *echo
  - name: green1
    role: real-server
    addresses: [10.0.0.14]
    gateways: [10.0.0.1]
    run:
      - {name: agent, command: [drover-realserver, --config, green.yaml], ready: {notify: true}}
      - *http
      - *echo

scenario:
  - run: {host: router, command: [ip, route, add, 198.51.100.10, nexthop, via, 10.0.0.5, nexthop, via, 10.0.0.6]}
  - {within: 30s, until: [run: {host: d1, command: [drover, apply, -f, site.yaml]}]}
  - within: 40s
    until:
      - run: {host: d1, command: [sh, -c, 'drover checks | grep -cw up'], output: '^6$'}
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d2, command: [drover, status, --check]}
  - {name: begun, start: [client/web, client/early]}
  - {within: 30s, until: [connections: {probe: client/web, since: begun, min_ok: 40}]}

  - run: {host: d2, command: [drover, service, shift, web, green=5]}
  - run: {host: d2, command: [drover, service, shift, web, green=50]}
  - run: {host: d2, command: [drover, service, shift, echo, green=50]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, explain, echo], output: 'green 50% \(actual 50%\)'}
  - start: client/late
  # A port that the client has used before would return to its previous server.
  - run: {host: client, command: [sh, -c, echo 10000 19999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: half
    within: 120s
    until:
      - connections: {probe: client/web, since: half, min_ok: 300}
  - expect:
      - share: {probe: client/web, since: half, server: green1, min: 40%, max: 60%}

  - run: {host: d1, command: [drover, service, shift, web, green=100]}
  - run: {host: d1, command: [drover, service, shift, echo, green=100]}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, explain, echo], output: 'green 100% \(actual 100%\)'}
  - power_off: d1
  - run: {host: router, command: [ip, route, replace, 198.51.100.10, via, 10.0.0.6]}
  - name: moved
    within: 120s
    until:
      - connections: {probe: client/web, since: moved, min_ok: 200}
  - expect:
      - share: {probe: client/web, since: moved, server: green1, min: 97%, max: 100%}

  - {within: 30s, until: [run: {host: d2, command: [drover, service, shift, echo, green=0]}]}
  - run: {host: d2, command: [drover, service, shift, web, green=0]}
  - name: back
    within: 120s
    until:
      - connections: {probe: client/web, since: back, min_ok: 100}
  - expect:
      - connections: {probe: client/web, since: begun, max_failed: 0}
      - streams: {probe: client/early, min_survived: 20, max_broken: 0}
      - streams: {probe: client/late, min_survived: 20, max_broken: 0}
