title: Two hosts, each a director and a real server
observe: |
  Two machines do everything: each runs a director and a real server. The VIP is on the loopback interface of both, with ARP
  suppressed, and on the network interface of the active one. The agents know that their host is a director, so they do not
  report that as a leak. Watch: both servers get their share, whichever director is active, and no packets loop between the
  directors: a standby does not forward the packets that the active one sends to its real server.
timeout: 120s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 5, every: 200ms, timeout: 30s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 50ms, start: manual}
  - name: h1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: director, command: [drover-director, --config, h1-director.yaml], ready: {notify: true}}
      - {name: agent, command: [drover-realserver, --config, h1-realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: h2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: director, command: [drover-director, --config, h2-director.yaml], ready: {notify: true}}
      - {name: agent, command: [drover-realserver, --config, h2-realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - within: 40s
    until:
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
      - address: {host: h1, interface: lo, address: 10.0.0.100}
      - address: {host: h2, interface: lo, address: 10.0.0.100}
      - run: {host: h1, command: [drover, status, -o, wide], output: "web2 .* 1 of 1 VIP"}
      - table:
          host: h1
          equals: &table |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.5:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.6:7 -g -w 1
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.5:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.6:80 -g -w 1
      - table: {host: h2, equals: *table}
  - start: client/arp
  - start: client/chat
  - start: client/web
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 20}
  - wait: 3500ms # the kernel sends the newest connection
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0}
      - share: {probe: client/web, server: h1, since: calm, min: 40%, max: 60%}
      - share: {probe: client/web, server: h2, since: calm, min: 40%, max: 60%}
      - address: {host: h2, interface: eth0, address: 10.0.0.100, present: false}

  # The other director takes over, and nothing changes for the real servers.
  - name: promoted
    run: {host: h1, command: [drover, promote, h2], output: "default: h2 is active"}
  - within: 20s
    until:
      - address: {host: h2, interface: eth0, address: 10.0.0.100}
      - address: {host: h1, interface: eth0, address: 10.0.0.100, present: false}
      - address: {host: h1, interface: lo, address: 10.0.0.100}
      - connections: {probe: client/web, since: promoted, min_ok: 40}
      - run: &counted # the five streams are active connections
          host: h1
          command: [awk, '$1 == "->" && $2 ~ /:0007$/ {n += $5} END {print n}', /proc/net/ip_vs]
          output: '^5$'
      - run: {<<: *counted, host: h2}
  - run: {host: h2, command: [drover, status]}

  # Its director is stopped; its real server keeps working.
  - name: stopped
    stop: h2/director
  - within: 20s
    until:
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
      - connections: {probe: client/web, since: stopped, min_ok: 40}
  # IPVS sends a recently used port to its previous server, so shares are measured with unused ports.
  - run: {host: client, command: [sh, -c, echo 10000 19999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: h2-down
    until:
      - connections: {probe: client/web, since: h2-down, min_ok: 40}
  - expect:
      - share: {probe: client/web, server: h2, since: h2-down, min: 40%, max: 60%}
      - connections: {probe: client/web, since: h2-down, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 5, max_broken: 0}
      - answers: {probe: client/arp, max_several: 0}

  # The active director is killed, and restarted as by systemd. Meanwhile its host has an IPVS table, but no director that
  # stops it from forwarding now that the other one is active: packets to its real server may loop. Health checks would
  # remove the server for that time.
  - name: back
    start: h2/director
  - {within: 30s, until: [run: *counted, run: {<<: *counted, host: h2}]}
  - name: killed
    kill: h1/director
  - {within: 20s, until: [address: {host: h2, interface: eth0, address: 10.0.0.100}]}
  - start: h1/director
  - within: 20s
    until:
      - run: {host: h1, command: [drover, status, -o, wide], output: "h2 +alive .* (backup|master) "}
  - run: {host: client, command: [sh, -c, echo 20000 29999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: whole
    within: 20s
    until:
      - connections: {probe: client/web, since: whole, min_ok: 40}
      - run: *counted
      - run: {<<: *counted, host: h2}
  - expect:
      - connections: {probe: client/web, since: whole, max_failed: 0}
      - share: {probe: client/web, server: h1, since: whole, min: 40%, max: 60%}
      - share: {probe: client/web, server: h2, since: whole, min: 40%, max: 60%}
      - streams: {probe: client/chat, min_survived: 5, max_broken: 0}

  # The active host loses its network. The other one then reaches no remote real server, and gossip still has the report
  # of the lost director, which reached one. It must keep the VIP nevertheless.
  - {within: 30s, until: [run: {host: h2, command: [drover, promote, h1]}]}
  - name: cut
    cut: h1
  - within: 40s
    until:
      - run: {host: h2, command: [drover, members], output: 'h1 +director .* failed'}
      - address: {host: h2, interface: eth0, address: 10.0.0.100}
  - expect:
      - log: {process: h2/director, since: cut, lacks: not eligible}
