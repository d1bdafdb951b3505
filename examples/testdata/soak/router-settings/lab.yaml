title: Aggregates, next hops and BFD for each router
observe: |
  The FRR router requires TTL 255 and does not use BFD; the bird router has one session for both address families. Watch:
  both learn the network of the VIPs instead of individual routes, as long as one of the VIPs is served, and the IPv6 VIP has
  the next hop in the director's file.
timeout: 200s
networks:
  - {name: one, subnets: [10.0.1.0/24]}
  - {name: two, subnets: [10.0.2.0/24, "fd00:2::/64"]}
  - {name: office, subnets: [192.0.2.0/24, "fd00:9::/64"]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2, "fd00:9::2"]
    gateways: [192.0.2.1, "fd00:9::1"]
    run:
      - {name: web, probe: connect, target: "198.51.100.10:80", every: 100ms, timeout: 3s, start: manual}
      - {name: web6, probe: connect, target: "[2001:db8:100::10]:80", every: 100ms, timeout: 3s, start: manual}
  - name: r1
    role: router
    addresses: [10.0.1.1]
    run: [{name: frr, command: [sh, frr.sh, r1.conf], ready: {output: FRR is configured}}]
  - {name: r2, role: router, addresses: [10.0.2.1, "fd00:2::1", 192.0.2.1, "fd00:9::1"], run: [{name: bird, command: [bird, -f, -c, r2.conf, -s, bird.ctl]}]}
  - name: web1
    role: real-server
    addresses: [10.0.2.11, "fd00:2::11"]
    gateways: [10.0.2.1, "fd00:2::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "[::]:80"}
      - {name: api, probe: http, listen: "[::]:81"}
  - name: d1
    role: director
    addresses: [10.0.1.5, 10.0.2.5, "fd00:2::5"]
    gateways: [10.0.2.1, "fd00:2::1"]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d1.yaml], ready: {notify: true}, start: manual}
scenario:
  - run: {host: d1, command: [ip, address, add, "fd00:2::55/64", dev, eth1, nodad]}
  - start: d1/director
  - within: 60s
    until: &tables
      - run: {host: r1, command: [sh, -c, "vtysh -c 'show bgp ipv4 unicast' | grep -oE '[0-9.]+/[0-9]+' | sort -u | xargs"], output: '\A198.51.100.0/24 203.0.113.10/32\z'}
      - run: {host: r2, command: [sh, -c, "birdc -s bird.ctl show route | grep -oE '^[0-9a-f.:]+/[0-9]+' | sort | xargs"], output: '\A198.51.100.0/24 2001:db8:100::10/128 203.0.113.10/32\z'}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status], output: '10\.0\.1\.1 +established +\S+ +off'}
      - run: {host: d1, command: [drover, status], output: '10\.0\.2\.1 +established +\S+ +up'}
  - expect:
      - run: {host: r2, command: [ip, -6, route, show, "2001:db8:100::10"], output: 'via fd00:2::55 '}
      - run: {host: r2, command: [ip, route, show, 198.51.100.0/24], output: 'via 10.0.2.5 '}
  - run: {host: d1, command: [drover, status]}
  - start: [client/web, client/web6]
  - name: served
    within: 20s
    until:
      - connections: {probe: client/web, since: served, min_ok: 10}
      - connections: {probe: client/web6, since: served, min_ok: 10}
  # The network is advertised as long as one of its VIPs is served.
  - kill: web1/api
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status], output: 1 of 2 real servers in}
  - expect:
      - run: {host: r2, command: [ip, route, show, 198.51.100.0/24], output: 'via 10.0.2.5 '}
  - kill: web1/http
  - within: 30s
    until:
      - run: {host: r2, command: [ip, route, show, 198.51.100.0/24], output: '\A\z'}
  - start: [web1/http, web1/api]
  - within: 60s
    until: *tables
