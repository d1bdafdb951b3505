title: A tunnelling director with two uplinks
observe: |
  The agent accepts tunnels from the addresses of both uplinks. Checks pass when their replies arrive on the second one. When the path to
  the rack narrows in one direction, the agent lowers the MSS, and uploads pass although the client receives no ICMP.
timeout: 300s
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8::/64"]}
  - {name: first, subnets: [10.1.1.0/24, "fd11::/64"]}
  - {name: second, subnets: [10.1.2.0/24, "fd12::/64"]}
  - {name: rack, subnets: [10.0.1.0/24, "fd01::/64"]}
hosts:
  - {name: client, role: client, addresses: [192.0.2.2, "2001:db8::2"], gateways: [192.0.2.1, "2001:db8::1"]}
  - name: router
    role: router
    addresses: [192.0.2.1, "2001:db8::1", 10.1.1.1, "fd11::1", 10.1.2.1, "fd12::1", 10.0.1.1, "fd01::1"]
  - name: d1
    role: director
    addresses: [10.1.1.2, "fd11::2", 10.1.2.2, "fd12::2"]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}, start: manual}
  - name: web1
    role: real-server
    addresses: [10.0.1.11, "fd01::11"]
    gateways: [10.0.1.1, "fd01::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], start: manual}
      - {name: echo, probe: echo, listen: "[::]:7"}
scenario:
  - run:
      host: d1
      command: [sh, -ec, "ip route add default nexthop via 10.1.1.1 nexthop via 10.1.2.1;
        ip -6 route add default nexthop via fd11::1 nexthop via fd12::1"]
  - run:
      host: router
      command: [sh, -ec, "ip route add 198.51.100.1 via 10.1.2.2; ip route add 2001:db8:9::1 via fd12::2;
        ip rule add to 192.0.2.2 ipproto icmp blackhole; ip -6 rule add to 2001:db8::2 ipproto 58 blackhole;
        ip route add 10.1.1.2 via 10.1.2.2"]
  - start: [d1/drover, web1/drover]
  - within: 90s
    until:
      - run: {host: web1, command: [sh, -c, "ip -d -o link | grep drover-t | grep -c -e 'remote 10.1.[12].2' -e 'remote fd1[12]::2'"], output: '^4\b'}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "198.51.100.1:7"]}
      - run: &six {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "[2001:db8:9::1]:7"]}

  # Only for IPv6: the director would learn the MTU for IPv4 from its gossip, and announce it.
  - run: {host: router, command: [sh, -ec, "ip route add fd01::11 dev eth3 mtu lock 1400"]}
  - within: 60s
    until:
      - log: {process: web1/drover, matches: "lowering the MSS.*director=fd1[12]::2 mtu=1400"}
  - within: 60s
    until:
      - run: *six
  - within: 30s
    until:
      - run: {host: web1, command: [sh, -c, "drover doctor | grep tunnel-mtu"], exit: 1}
      - run: {host: d1, command: [sh, -c, "drover doctor | grep tunnel-mtu"], exit: 1}
