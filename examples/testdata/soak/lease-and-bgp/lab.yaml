title: A VIP with a lease and anycast VIPs on the same directors
observe: |
  Three directors serve a VIP by ARP, one at a time, and two others by BGP, all at once. The active director hands over,
  fails, and returns; another one is partitioned from the majority. Watch: neither kind of VIP affects the other, no
  established connection breaks, and no host answers ARP requests or neighbour solicitations for the anycast VIPs.
timeout: 300s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64", 198.51.100.0/24, "2001:db8:100::/64"]} # the last two only to see who would answer there
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2]
    gateways: [192.0.2.1]
    run:
      - {name: web, probe: connect, target: "198.51.100.10:80", every: 100ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "198.51.100.10:7", count: 20, every: 500ms, timeout: 30s, start: manual}
  - name: neighbour
    role: client
    addresses: [10.0.0.2, 198.51.100.2, "2001:db8:100::2"]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 500ms, timeout: 30s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 100ms, start: manual}
      - {name: arp-bgp, probe: arp, address: 198.51.100.10, every: 200ms, start: manual}
      - {name: nd-bgp, probe: arp, address: "2001:db8:100::10", every: 200ms, start: manual}
  - name: router
    role: router
    addresses: [192.0.2.1, 10.0.0.1, "fd00::1"]
    sysctls: {net.ipv4.fib_multipath_hash_policy: 1} # by address and port
    run:
      - {name: bird, command: [bird, -f, -c, bird.conf, -s, bird.ctl]}
  - name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6, "fd00::6"]
    gateways: [10.0.0.1]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - name: d3
    role: director
    addresses: [10.0.0.7, "fd00::7"]
    gateways: [10.0.0.1]
    run:
      - {name: speaker, command: [drover-speaker], ready: {notify: true}}
      - {name: director, command: [drover-director, --config, d3.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "[::]:80"}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - {<<: *web, name: web2, addresses: [10.0.0.12, "fd00::12"]}

scenario:
  - within: 40s
    until: &all
      - run: {host: router, command: [sh, -c, "ip route show 198.51.100.10 | grep -c nexthop"], output: '^3$'}
  - name: begin
    start: [client/web, client/chat, neighbour/web, neighbour/chat, neighbour/arp, neighbour/arp-bgp, neighbour/nd-bgp]
  - within: 20s
    run: {host: d1, command: [drover, promote, d1]}
  - within: 20s
    until:
      - connections: {probe: client/web, since: begin, min_ok: 20}
      - connections: {probe: neighbour/web, since: begin, min_ok: 20}

  - name: handed-over
    run: {host: d1, command: [drover, promote, d2]}
  - within: 20s
    until:
      - connections: {probe: client/web, since: handed-over, min_ok: 20}
      - connections: {probe: neighbour/web, since: handed-over, min_ok: 20}
  - expect:
      - connections: {probe: client/web, since: begin, max_failed: 0}
      - connections: {probe: neighbour/web, since: begin, max_failed: 0}

  - name: lost
    cut: d2
  - within: 20s
    until:
      - run: {host: router, command: [sh, -c, "ip route show 198.51.100.10 | grep -c nexthop"], output: '^2$'}
      - run: {host: d1, command: [drover, status], output: "default +(d1|d3) "}
      - connections: {probe: neighbour/web, since: lost, min_ok: 20}
      - connections: {probe: client/web, since: lost, min_ok: 20}
  - restore: d2
  - within: 40s
    until: *all

  # A partitioned director may not know the decisions of the active one: it is the last choice.
  - run: {host: d1, command: [drover, promote, d1]}
  - separate: {from: d3, to: d1}
  - name: cut-off
    separate: {from: d3, to: d2}
  - within: 20s
    until:
      - run: {host: router, command: [sh, -c, "ip route show 198.51.100.10 | grep -c nexthop"], output: '^2$'}
      - run: {host: d3, command: [drover, status], output: "not preferred [(]d3 reaches only 1 of 3 voters"}
  - join: {from: d3, to: d1}
  - join: {from: d3, to: d2}
  - within: 40s
    until: *all
  - expect:
      - connections: {probe: client/web, since: cut-off, max_failed: 0}
      - connections: {probe: neighbour/web, since: cut-off, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
      - streams: {probe: neighbour/chat, min_survived: 20, max_broken: 0}
      - answers: {probe: neighbour/arp, max_several: 0}
      - answers: {probe: neighbour/arp-bgp} # no host
      - answers: {probe: neighbour/nd-bgp}
      - run: {host: d3, command: [cat, /proc/sys/net/ipv4/vs/backup_only], output: "^0$"}
      - holders: {address: 10.0.0.100, hosts: [d1, d2, d3], max_overlap: 0s}
