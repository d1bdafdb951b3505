title: From keepalived to Drover without losing a connection
observe: |
  keepalived has the VIP, and twenty streams pass through it. drover import and drover init write the files of all hosts, and the
  lab follows the steps that they print: drover plan proves that Drover would serve the same, keepalived stops on the standby, and
  is then killed on the active host, where Drover adopts the VIP and the table.
  Watch: no connection fails, all streams continue, and finally the VIP moves to the other director.
timeout: 200s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 200ms, timeout: 30s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 50ms, start: manual}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: keepalived, command: [keepalived, -n, -D, -i, d1, -f, keepalived.conf, -p, /run/k.pid, -r, /run/v.pid, -c, /run/c.pid]}
      - {name: drover, command: [drover-director, --config, etc/director.yaml, --data-dir, data], ready: {notify: true}, start: manual}
  - <<: *director
    name: d2
    addresses: [10.0.0.6]
    run:
      - {name: keepalived, command: [keepalived, -n, -D, -i, d2, -f, keepalived.conf, -p, /run/k.pid, -r, /run/v.pid, -c, /run/c.pid], start: manual}
      - {name: drover, command: [drover-director, --config, etc/director.yaml, --data-dir, data], ready: {notify: true}, start: manual}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    sysctls: &no-arp {net.ipv4.conf.all.arp_ignore: 1, net.ipv4.conf.all.arp_announce: 2}
    run:
      - {name: drover, command: [drover-realserver, --config, etc/realserver.yaml], ready: {notify: true}, start: manual}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    sysctls: *no-arp
    run:
      - {name: drover, command: [drover-realserver, --config, etc/realserver.yaml], ready: {notify: true}, start: manual}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  # The initial setup.
  - run: {host: web1, command: &loopback [ip, address, add, 10.0.0.100/32, dev, lo]}
  - run: {host: web2, command: *loopback}
  - within: 40s
    until:
      - address: {host: d1, address: 10.0.0.100}
  - start: d2/keepalived
  - within: 40s
    until:
      - table:
          host: d1
          equals: &table |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 1
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
      - table: {host: d2, equals: *table}
  - start: [client/web, client/chat, client/arp]
  - name: calm
    until:
      - connections: {probe: client/web, since: calm, min_ok: 20}
      - streams: {probe: client/chat, since: calm, min_survived: 20}

  - run: {host: d1, command: [sh, init.sh, 10.0.0.5], output: "drover promote d1"}
  - run: {host: d2, command: [sh, init.sh, 10.0.0.6]}
  - run: {host: web1, command: [sh, init.sh, 10.0.0.11]}
  - run: {host: web2, command: [sh, init.sh, 10.0.0.12]}

  # The steps that drover init prints.
  - run: {host: d1, command: &prove [drover, plan, --takeover, -f, etc/site.yaml], output: "unchanged: .*, 4 real servers"}
  - run: {host: d2, command: *prove, output: "unchanged: .*, 4 real servers"}
  - start: web1/drover
  - stop: d2/keepalived
  - start: d1/drover
  - start: d2/drover
  - within: 60s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - name: killed
    kill: d1/keepalived
  - run: {host: d1, command: [drover, apply, -f, etc/site.yaml]}
  - start: web2/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check]}

  - within: 60s
    until: # it has the connection table, too
      - run: {host: d2, command: [drover, promote, d2], output: "default: d2 is active"}
  - name: moved
    until:
      - connections: {probe: client/web, since: moved, min_ok: 20}
      - streams: {probe: client/chat, since: moved, min_survived: 20}
  - expect:
      - connections: {probe: client/web, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
      - answers: {probe: client/arp, max_several: 0}
      - address: {host: d1, address: 10.0.0.100, present: false} # the address that keepalived had added
      - run: {host: d2, command: [test, -e, /run/was-master]} # the imported notify_master
      - table: {host: d1, equals: *table}
      - table: {host: d2, equals: *table}
