title: Twenty faults, and how drover doctor finds them
observe: |
  One fault after the other is introduced on directors, a real server and a distributor, with ordinary commands. Watch:
  drover doctor names each of them, and prints the command that fixes it. On healthy hosts it prints nothing.
timeout: 180s
networks:
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
  - {name: outside, subnets: [198.51.100.0/24]}
hosts:
  - name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5", 198.51.100.5]
    gateways: [198.51.100.1]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6, "fd00::6"]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
  - name: l1
    role: real-server
    addresses: [10.0.0.21]
    run:
      - {name: drover, command: [drover-distributor, --config, distributor.yaml], ready: {notify: true}}

scenario:
  - run: {host: d1, command: [sh, clock.sh, right]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status], output: "default  d[12] "}

  # Healthy hosts. d1 leaves the kernel settings to the operator, a new distributor may open few files, and there may be a
  # firewall.
  - run: {host: d1, command: [sh, repair.sh]}
  - run: {host: d2, command: [sh, repair.sh]}
  - run: {host: l1, command: [sh, repair.sh]}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor]}
      - run: {host: d2, command: [drover, doctor]}
      - run: {host: web1, command: [drover, doctor]}
      - run: {host: l1, command: [drover, doctor]}

  # One director examines all hosts of its cluster.
  - run: {host: web1, command: [chmod, "644", cluster.key]}
  - run: {host: d1, command: [sh, -c, "! drover doctor --cluster"], output: "web1: file-mode: .* Fix on web1: chmod"}
  - run: {host: web1, command: [chmod, "600", cluster.key]}

  # Fixed by drover doctor itself.
  - run:
      host: d1
      command:
        - sh
        - fault.sh
        - --fix
        - setting
        - echo 0 >/proc/sys/net/ipv4/vs/conn_reuse_mode
        - arp-ignore
        - echo 2 >/proc/sys/net/ipv4/conf/eth0/arp_ignore
        - rp-filter
        - echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter
        - file-mode
        - chmod 644 cluster.key
  - run: {host: web1, command: [sh, fault.sh, --fix, ipv6-off, echo 1 >/proc/sys/net/ipv6/conf/lo/disable_ipv6]}
  - run: {host: l1, command: [sh, fault.sh, --fix, source-ports, echo 60000 60999 >/proc/sys/net/ipv4/ip_local_port_range]}

  # Fixed by the printed commands.
  - run:
      host: d1
      command:
        - sh
        - fault.sh
        - route
        - ip route add 10.0.0.12 via 10.0.0.1
        - vip-elsewhere
        - ip address add 10.0.0.100/32 dev lo
        - mtu
        - ip link set dev eth0 mtu 9000
  - run: {host: d1, command: [sh, firewall.sh]}
  - run: {host: d1, command: [sh, fault.sh, arp-off, ip link set dev eth0 arp off]}
  - run: {host: web1, command: [sh, fault.sh, interface, ip link set dev lo down]}
  - run: {host: l1, command: [sh, fault.sh, open-files, "prlimit --pid $(pidof drover-distributor) --nofile=1024:1024"]}

  # Faults on other hosts.
  - stop: web1/drover
  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "voter: no program listens on the cluster port of voter web1, .* Fix on 10.0.0.11: systemctl enable --now drover-realserver"}
  - start: web1/drover
  - impair: {host: web1, delay: 150ms}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "voter-far: voter web1 responds after .*, but leases last only 1s"}
  - impair: {host: web1}
  - cut: web1
  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "voter: voter web1, 10.0.0.11:7946, does not respond at all"}
  - restore: web1
  - run: {host: web2, command: [ip, address, add, 10.0.0.100/32, dev, lo]}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "vip-contested: several hosts answer for 10.0.0.100: .*10.0.0.12"}
  - run: {host: web2, command: [ip, address, del, 10.0.0.100/32, dev, lo]}
  - run: {host: d1, command: [drover, maintenance, on]}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, maintenance, --force, "on"]}
  - within: 20s
    until:
      - run: {host: web1, command: [drover, doctor], exit: 1, output: "vip-silent: no host answers for 10.0.0.100 on eth0"}
  - run: {host: d1, command: [drover, maintenance, "off"]}
  - run: {host: d2, command: [drover, maintenance, "off"]}
  - run: {host: d1, command: [sh, clock.sh, wrong]}
  - within: 20s
    until:
      - run: {host: l1, command: [drover, doctor], exit: 1, output: "clock: the clock of this host is not synchronized"}
  - run: {host: d1, command: [sh, clock.sh, right]}

  # A host that will become a director.
  - run: {host: web2, command: [ip, link, add, bond0, up, type, bond]}
  - run: {host: web2, command: [drover, doctor, --role, director, --config, new.yaml, --fix], exit: 1, output: 'module: .* Fixed: modprobe ip_vs_lblcr(.|\n)*lro: .* Fixed: ethtool -K bond0 lro off(.|\n)*the next boot turns LRO on again(.|\n)*daemon: drover-director is not running'}

  - within: 20s
    until:
      - run: {host: d1, command: [drover, doctor]}
      - run: {host: d2, command: [drover, doctor]}
      - run: {host: web1, command: [drover, doctor, --json], output: '"findings": \[\]'}
      - run: {host: l1, command: [drover, doctor]}
