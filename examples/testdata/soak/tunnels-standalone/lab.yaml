title: Tunnels without a cluster, with mixed families and checksums
observe: |
  Agents with the key tunnel serve uploads in every combination that the example tunnels lacks. They accept packets only from the director
  and only for VIPs, and do not change a device that was made by hand. The agent adapts to a narrow path; the key mtu pins it.
timeout: 300s
memory_mib: 768
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8::/64"]}
  - {name: front, subnets: [10.0.0.0/24, "fd00::/64"]}
  - {name: rack, subnets: [10.0.1.0/24, "fd01::/64"]}
hosts:
  - {name: client, role: client, addresses: [192.0.2.2, "2001:db8::2"], gateways: [192.0.2.1, "2001:db8::1"]}
  - {name: router, role: router, addresses: [192.0.2.1, "2001:db8::1", 10.0.0.1, "fd00::1", 10.0.1.1, "fd01::1"]}
  - name: director
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.1.11, "fd01::11"]
    gateways: [10.0.1.1, "fd01::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - name: web2
    role: real-server
    addresses: [10.0.1.12, "fd01::12"]
    gateways: [10.0.1.1, "fd01::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:8"}
  - name: web3
    role: real-server
    addresses: [10.0.1.13, "fd01::13"]
    gateways: [10.0.1.1, "fd01::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web3.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:9"}
  - name: web4
    role: real-server
    addresses: [10.0.1.14, "fd01::14"]
    gateways: [10.0.1.1, "fd01::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web4.yaml], ready: {notify: true}, start: manual}
      - {name: echo, probe: echo, listen: "[::]:10"}
scenario:
  - run: {host: router, command: [sh, -ec, "ip rule add to 192.0.2.2 ipproto icmp blackhole; ip -6 rule add to 2001:db8::2 ipproto 58 blackhole"]}
  - run: {host: web4, command: [sh, -ec, "ip link set tunl0 up; ip addr add 10.0.0.100/32 dev tunl0"]}
  - start: web4/drover
  - within: 30s
    until:
      - run: {host: director, command: [drover, list], output: '(?s)(Tunnel +1 .*){7}'}
  - within: 120s
    until:
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.100:7"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "[fd00::100]:7"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.100:8"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "[fd00::100]:8"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.100:9"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "[fd00::100]:9"]}
      - run: {host: web1, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}
      - run: {host: director, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}
  - stop: web4/drover
  - expect:
      - run: {host: web4, command: [ip, address, show, up, dev, tunl0], output: 10.0.0.100}
      - log: {process: director/drover, lacks: "10.0.1.14 is down"}

  # Another sender, and the director with a packet for an address other than a VIP.
  - run:
      host: client
      command: [sh, -ec, "ip link add name t0 type ipip remote 10.0.1.11; ip link set t0 up;
        ip route add 10.0.0.100 dev t0"]
  - run: {host: web1, command: [ip, address, add, 10.8.8.8/32, dev, lo]}
  - run: {host: director, command: [sh, -ec, "ip link add name t0 type ipip remote 10.0.1.11; ip link set t0 up; ip route add 10.8.8.8 dev t0 src 10.0.0.5"]}
  - expect:
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 2s, --target, "10.0.0.100:7"], exit: 1, output: dial}
      - run: {host: director, command: [drover, lab, probe, upload, --timeout, 2s, --target, "10.8.8.8:7"], exit: 1, output: dial}
  - run: {host: client, command: [ip, link, del, t0]}
  - run: {host: director, command: [ip, link, del, t0]}

  - run: {host: router, command: [sh, -ec, "ip route add 10.0.1.11 dev eth2 mtu lock 1400; ip route add 10.0.0.5 dev eth1 mtu lock 1400"]}
  - within: 90s
    until:
      - log: {process: web1/drover, matches: "lowering the MSS.*director=10.0.0.5 mtu=1400"}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 5s, --target, "10.0.0.100:7"]}
  - expect:
      - run: {host: web1, command: [sh, -c, "drover doctor | grep tunnel-mtu"], exit: 1}
      - run: {host: director, command: [drover, doctor], exit: 1, output: 'tunnel-mtu: .*10.0.1.11 .*mtu 1400'}
  - run: {host: web1, command: [cp, narrow.yaml, web1.yaml]}
  - within: 20s
    until:
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 5s, --target, "10.0.0.100:7"]}
      - run: {host: web1, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}
