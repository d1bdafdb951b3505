title: ICMP errors that reach another director than their connection
observe: |
  The path to the client has a small MTU, and the router sends its "fragmentation needed" to d2, while d1 forwards the connection. d2 passes
  it on to the real server, also for a service with several ports.
timeout: 90s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - {name: client, role: client, addresses: [192.0.2.2], gateways: [192.0.2.1]}
  - {name: router, role: router, addresses: [192.0.2.1, 10.0.0.1]}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - {<<: *director, name: d2, addresses: [10.0.0.6]}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: one, probe: echo, listen: "0.0.0.0:7"}
      - {name: several, probe: echo, listen: "0.0.0.0:9"}
scenario:
  - run:
      host: router
      command: [sh, -ec, "ip route add 198.51.100.10 via 10.0.0.5; ip route add 192.0.2.2 dev eth0 mtu lock 1400;
        ip route add 198.51.100.10 via 10.0.0.6 table 7; ip rule add ipproto icmp table 7"]
  - within: 30s
    until:
      - run: {host: client, command: [drover, lab, probe, upload, --size, "1", --timeout, 5s, --target, "198.51.100.10:7"]}
  - run: {host: web1, command: [ip, route, flush, cache]}
  - expect:
      - run: {host: client, command: [drover, lab, probe, upload, --size, "1", --timeout, 10s, --target, "198.51.100.10:9"]}
