title: Source NAT, for servers without a route to their clients
observe: |
  The recipe of docs/networks.md#source-nat serves clients outside and inside the subnet of a server that has neither a gateway nor an agent. The doctor
  finds the missing setting and a notrack rule. Connections survive a failover, because their source is a VIP. This lab needs iptables.
timeout: 240s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2]
    run: &client
      - {name: web, probe: connect, target: "192.0.2.10:80", every: 200ms, timeout: 2s, start: manual}
      - {name: chat, probe: stream, target: "192.0.2.10:7", count: 10, every: 200ms, timeout: 20s, start: manual}
  - {name: neighbour, role: client, addresses: [10.0.0.2], gateways: [10.0.0.1], run: *client}
  - name: d1
    role: director
    addresses: [192.0.2.5, 10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [192.0.2.6, 10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - run: &rule
      host: d1
      command: [sh, -c, "iptables-legacy -t nat -A POSTROUTING -m conntrack --ctorigdst 192.0.2.10 -j SNAT --to-source 10.0.0.1"]
  - run: {<<: *rule, host: d2}
  - run: {host: d1, command: [iptables-legacy, -t, raw, -A, PREROUTING, -d, 192.0.2.10, -j, CT, --notrack]}
  - expect:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "(?s)source-nat: .*conntrack is 0.*source-nat: .*table raw disables it"}
  - run: {host: d1, command: [sh, -c, "drover doctor | sed -n 's/^source-nat.*Fix: //p' | sh -e"]}
  - run: {host: d2, command: [sysctl, -w, net.ipv4.vs.conntrack=1]}
  # As with ufw and firewalld.
  - run: &firewall
      host: d1
      command: [sh, -ec, "for c in INPUT FORWARD; do iptables-legacy -A $c -m conntrack --ctstate INVALID -j DROP; done"]
  - run: {<<: *firewall, host: d2}
  - name: begun
    start: [client/web, client/chat, neighbour/web]
  - within: 30s
    until:
      - connections: {probe: client/web, since: begun, min_ok: 10, client: 10.0.0.1/32}
      - connections: {probe: neighbour/web, since: begun, min_ok: 10}
      - streams: {probe: client/chat, since: begun, min_survived: 10}
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d1, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}
      - run: {host: d2, command: [sh, -c, "drover list -c | grep -c ':7 .*ESTABLISHED\\|ESTABLISHED.*:7 '"], output: '^10\b'}

  - name: failed
    power_off: d1
  - within: 40s
    until:
      - connections: {probe: client/web, since: failed, min_ok: 40}
      - streams: {probe: client/chat, since: failed, min_survived: 10, max_broken: 0}
