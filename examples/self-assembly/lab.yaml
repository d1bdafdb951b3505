title: Five real servers configure themselves
observe: |
  There are two directors, a witness, and five real servers that only know the name of their pool. After one "drover apply"
  at either director, all five have the VIP with ARP suppressed, and serve it. A second VIP follows, on the servers first.
  The active director is killed, and the specification remains in force on the other one. A rollback removes the second VIP.
  Watch the share of each server, and the output of "drover apply", which shows where the change is stored.
timeout: 150s
memory_mib: 1024
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 5s, start: manual}
      - {name: shop, probe: connect, target: "10.0.0.101:80", every: 20ms, timeout: 5s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 20ms, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: drover, command: [drover-realserver, --config, web3.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web4
    role: real-server
    addresses: [10.0.0.14]
    run:
      - {name: drover, command: [drover-realserver, --config, web4.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web5
    role: real-server
    addresses: [10.0.0.15]
    run:
      - {name: drover, command: [drover-realserver, --config, web5.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}

scenario:
  # An empty cluster has no VIPs, and accepts its first specification through any director.
  - run: {host: d1, command: [drover, apply, -f, wrong.yaml], exit: 2, output: 'wrong.yaml:3:74: services\[0\]: unknown field "wieght"'}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml, -m, first], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - within: 40s
    until:
      - run: {host: d2, command: [drover, status, -o, wide], output: "web5 .* 1 of 1 VIP"}
      - run: {host: d1, command: [drover, list], output: '10.0.0.15:80 +Route'}
      - run: {host: d2, command: [drover, list], output: '10.0.0.15:80 +Route'}
  - start: [client/web, client/arp]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 100}
      - share: {probe: client/web, since: calm, server: web1, min: 12%, max: 28%}
      - share: {probe: client/web, since: calm, server: web5, min: 12%, max: 28%}

  # A second VIP, through the other director.
  - run: {host: d2, command: [drover, apply, -f, two-vips.yaml, --dry-run], output: '-A -t 10.0.0.101:80 -s rr'}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, apply, -f, two-vips.yaml, -m, shop], output: "2 of 2 directors|unchanged"}
  - within: 30s
    until:
      - address: {host: web3, address: 10.0.0.101, interface: lo}
      - run: {host: d1, command: [drover, list], output: '10.0.0.15:80 +Route(.|\n)*10.0.0.15:80 +Route'}
      - run: {host: d2, command: [drover, list], output: '10.0.0.15:80 +Route(.|\n)*10.0.0.15:80 +Route'}
  - start: client/shop
  - name: two
    within: 30s
    until:
      - connections: {probe: client/shop, since: two, min_ok: 50}
  - run: {host: d1, command: [drover, apply, -f, site.yaml, --if-version, "1.1"], exit: 4}

  # One director fails.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - name: killed
    kill: d1/drover
  - within: 20s
    until:
      - connections: {probe: client/web, since: killed, min_ok: 50}
      - connections: {probe: client/shop, since: killed, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: killed, max_gap: 4s}
  - run: {host: d2, command: [drover, history], output: 'shop(.|\n)*first'}
  - start: d1/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, history], output: 'shop(.|\n)*first'}
      - run: {host: d2, command: [drover, members], output: 'd1 +director .* alive'}

  # A real server is removed: it is drained first, and clients are not affected.
  - name: left
    stop: web5/drover
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status, -o, wide], output: "web5 .* left"}
      - share: {probe: client/web, since: left, server: web1, min: 15%, max: 35%}
  - expect:
      - connections: {probe: client/web, since: left, max_failed: 0}
      - log: {process: web5/drover, matches: 'msg=drained'}
  - run: {host: d1, command: [drover, status]}
  - expect:
      - answers: {probe: client/arp, max_several: 0}
      - run: {host: d1, command: [drover, keys, list], output: 'web1 +[0-9a-f]{16}'}
