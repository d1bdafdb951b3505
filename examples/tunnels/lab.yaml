title: Real servers in another rack, through IPIP, GUE and GRE
observe: |
  A router lies between the directors and their pool, and passes no ICMP. For each kind of tunnel and each address family, a client
  uploads 10 MB while the active director loses its power and the agents are restarted. Then the router drops GRE for one server,
  which gets no more traffic, and "drover explain" gives the reason. A stopped agent leaves no device behind.
timeout: 180s
memory_mib: 768
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8::/64"]}
  - {name: front, subnets: [10.0.0.0/24, "fd00::/64"]}
  - {name: rack, subnets: [10.0.1.0/24, "fd01::/64"]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2, "2001:db8::2"]
    gateways: [192.0.2.1, "2001:db8::1"]
    run:
      - &upload
        name: ipip4
        command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "10.0.0.101:7"]
        start: manual
        ready: {output: uploading}
      - {<<: *upload, name: gue4, command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "10.0.0.102:7"]}
      - {<<: *upload, name: gre4, command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "10.0.0.103:7"]}
      - {<<: *upload, name: ipip6, command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "[fd00::101]:7"]}
      - {<<: *upload, name: gue6, command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "[fd00::102]:7"]}
      - {<<: *upload, name: gre6, command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 30s, --target, "[fd00::103]:7"]}
  - {name: router, role: router, addresses: [192.0.2.1, "2001:db8::1", 10.0.0.1, "fd00::1", 10.0.1.1, "fd01::1"]}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}
  - <<: *director
    name: d2
    addresses: [10.0.0.6, "fd00::6"]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.1.11, "fd01::11"]
    gateways: [10.0.1.1, "fd01::1"]
    sysctls: {net.ipv4.conf.all.rp_filter: 1}
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - <<: *web
    name: web2
    addresses: [10.0.1.12, "fd01::12"]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
scenario:
  - run: {host: router, command: [sh, -ec, "ip rule add to 192.0.2.2 ipproto icmp blackhole; ip -6 rule add to 2001:db8::2 ipproto 58 blackhole"]}
  # If the directors have a firewall, it must accept the replies to their checks.
  - run: &accept
      host: d1
      command: [sh, -c, "iptables-legacy -I INPUT -s 10.0.0.100/30 -j ACCEPT; ip6tables-legacy -I INPUT -s fd00::100/126 -j ACCEPT;
        ip6tables-legacy -t mangle -F; true"]
  - run: {<<: *accept, host: d2}
  # Otherwise a stall of the machine could make d2 take over, and ask the agents for connections, before d1 loses its power.
  - within: 30s
    until:
      - run: {host: d2, command: [drover, maintenance, "on"]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 40s
    until:
      - address: {host: d1, interface: eth0, address: 10.0.0.101, present: true}
      - run: {host: d1, command: [drover, list], output: '(?s)(Tunnel +1 .*){14}'}
      - run: {host: d2, command: [drover, list], output: '(?s)(Tunnel +1 .*){14}'}
  # The standby receives three connections. The sync datagrams of the others are lost, and it cannot fetch the table of d1, so it must
  # recover them from the agents.
  - start: [client/ipip4, client/gue6, client/gre4]
  - within: 30s
    until:
      - run: &known
          host: d2
          command: [sh, -c, "drover list -c | grep ESTABLISHED | grep -c -e 192.0.2.2: -e 2001:db8::2"]
          output: '^3\b'
  - run:
      host: d1
      command: [sh, -ec, "tc qdisc replace dev eth0 root handle 1: prio;
        tc filter add dev eth0 parent 1: protocol ip flower dst_ip 224.0.0.81 action drop;
        tc filter add dev eth0 parent 1: protocol ip flower dst_ip 10.0.0.6 ip_proto tcp action drop"]
  - start: [client/ipip6, client/gue4, client/gre6]
  - run: *known
  - run: {host: d2, command: [drover, maintenance, "off"]}

  - power_off: d1
  - within: 30s
    until:
      - address: {host: d2, interface: eth0, address: 10.0.0.101, present: true}
      - run: {<<: *known, output: '^6\b'}
  - kill: web2/drover
  - start: web2/drover
  - run: {host: web1, command: [sh, -ec, "tc qdisc del dev eth0 clsact; ip fou del port 6080; ip link del $(ls /sys/class/net | grep -m1 drover-t)"]}
  - within: 30s
    until:
      - log: {process: web1/drover, matches: "the tunnel device .* was changed by another program, and restored"}
      - log: {process: web1/drover, matches: "the MSS filter was removed from eth0"}
      - log: {process: web1/drover, matches: "the GUE port 6080 was closed by another program"}
  - kill: web1/drover
  - start: web1/drover
  - reload: [client/ipip4, client/gue4, client/gre4, client/ipip6, client/gue6, client/gre6]
  - within: 90s
    until:
      - alive: {process: client/ipip4, running: false, exit: 0}
      - alive: {process: client/gue4, running: false, exit: 0}
      - alive: {process: client/gre4, running: false, exit: 0}
      - alive: {process: client/ipip6, running: false, exit: 0}
      - alive: {process: client/gue6, running: false, exit: 0}
      - alive: {process: client/gre6, running: false, exit: 0}

  - run: {host: router, command: [ip, rule, add, to, 10.0.1.12, ipproto, "47", blackhole]}
  - within: 30s
    until:
      - run: {host: d2, command: [sh, -c, "drover explain web2; true"], output: "the tunnel does not work: 10.0.1.12 responds at its own address"}
      - run: {host: d2, command: [sh, -c, "drover list | grep -c Tunnel"], output: '^12\b'}
  - stop: web2/drover
  - expect:
      - run: {host: web2, command: [sh, -c, "{ ip link; ip fou show; tc filter show dev eth0 egress; } | grep -e drover -e gue"], exit: 1}
