title: The usual mistakes with masquerading
observe: |
  All checks pass while rules of the director, the gateway of the server, or a client in its subnet prevent replies. The status and the
  doctor report each mistake, and the printed command fixes it. This lab needs a kernel with iptables.
timeout: 180s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2]
    run: &client
      - {name: web, probe: connect, target: "192.0.2.100:80", every: 200ms, timeout: 2s, start: manual}
  - {name: neighbour, role: client, addresses: [10.0.0.2], gateways: [10.0.0.5], run: *client}
  - name: director
    role: director
    addresses: [192.0.2.5, 10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    gateways: [10.0.0.5]
    sysctls: {net.ipv4.conf.all.accept_redirects: 0, net.ipv4.conf.eth0.accept_redirects: 0}
    run:
      - {name: http, probe: http, listen: "0.0.0.0:80"}
scenario:
  - start: client/web
  - name: begun
    within: 30s
    until:
      - connections: {probe: client/web, since: begun, min_ok: 3}
      - run: &clean {host: director, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}

  - run: {host: director, command: [iptables-legacy, -P, FORWARD, DROP]}
  - within: 30s
    until:
      - run: &silent {host: director, command: [sh, -c, "drover status; true"], output: "no replies of 10.0.0.11 return"}
      - run: {host: director, command: [drover, doctor], exit: 1, output: "firewall-forward: the chain FORWARD"}
  - run: &fix {host: director, command: [sh, -c, "drover doctor | sed -n 's/^firewall.*Fix: //p' | sh -e"]}
  - name: forwarded
    within: 30s
    until:
      - connections: {probe: client/web, since: forwarded, min_ok: 3}
      - run: &healthy {host: director, command: [drover, status, --check]}

  - run: {host: director, command: [iptables-legacy, -t, nat, -A, PREROUTING, -p, tcp, --dport, "80", -j, REDIRECT, --to-ports, "81"]}
  - run: {host: director, command: [iptables-legacy, -A, OUTPUT, -p, tcp, -m, conntrack, "!", --ctstate, "NEW,ESTABLISHED", -j, DROP]}
  - expect:
      - run: {host: director, command: [drover, doctor], exit: 1, output: "(?s)firewall-divert: .*REDIRECT.*firewall-forward: the chain OUTPUT"}
  - run: *fix
  - name: exempted
    within: 30s
    until:
      - connections: {probe: client/web, since: exempted, min_ok: 3}
      - run: *clean

  - run: {host: web1, command: [ip, route, replace, default, via, 10.0.0.1]}
  - within: 30s
    until:
      - run: *silent
      - run: {host: director, command: [drover, doctor], exit: 1, output: "nat-gateway: .*ip route replace default via 10.0.0.5"}
  - run: {host: web1, command: [ip, route, replace, default, via, 10.0.0.5]}
  - within: 30s
    until:
      - run: *healthy

  - start: neighbour/web
  - within: 30s
    until:
      - run: {host: director, command: [drover, doctor], exit: 1, output: "nat-client: client 10.0.0.2 .*ip route add 10.0.0.2 via 10.0.0.5"}
  - run: {host: web1, command: [ip, route, add, 10.0.0.2, via, 10.0.0.5]}
  - name: routed
    within: 30s
    until:
      - connections: {probe: neighbour/web, since: routed, min_ok: 3}
