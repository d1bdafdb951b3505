title: Repeated network partitions
observe: |
  Like examples/partitions, five times, for a second and for half a minute, and with a minute in which a third of the packets
  is lost. The side with a majority serves, there are never two active directors, and within 15 s after a partition, each
  director knows all members again. The lease is one second, so that a busy machine causes no changes of its own.
timeout: 50m
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 5s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 50ms, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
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

scenario:
  - &whole
    within: 15s
    until:
      - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive(.|\n)*web1 +realserver .* alive(.|\n)*web2 +realserver .* alive'}
      - run: {host: d2, command: [drover, members], output: 'd1 +director .* alive(.|\n)*web1 +realserver .* alive(.|\n)*web2 +realserver .* alive'}
  - start: [client/web, client/arp]
  - repeat:
      times: 5
      steps:
        # The directors cannot reach each other for 1s.
        - &d1-leads
          within: 30s
          until:
            - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
        - name: apart-second
          separate: {from: d1, to: d2}
        - wait: 1s
        - join: {from: d1, to: d2}
        - *whole
        - within: 20s
          until:
            - connections: {probe: client/web, since: apart-second, min_ok: 20}
        - expect:
            - connections: {probe: client/web, since: apart-second, max_gap: 5s}

        # The directors cannot reach each other for 30s.
        - *d1-leads
        - name: apart-half
          separate: {from: d1, to: d2}
        - wait: 30s
        - expect:
            - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive(.|\n)*web1 .* alive'}
        - join: {from: d1, to: d2}
        - *whole
        - within: 20s
          until:
            - connections: {probe: client/web, since: apart-half, min_ok: 20}
        - expect:
            - connections: {probe: client/web, since: apart-half, max_gap: 5s}

        # The active director and all others are disconnected from each other for 1s. The client can still reach it.
        - *d1-leads
        - separate: {from: d1, to: d2}
        - separate: {from: d1, to: web2}
        - name: isolated-second
          separate: {from: d1, to: web1}
        - wait: 1s
        - join: {from: d1, to: d2}
        - join: {from: d1, to: web1}
        - join: {from: d1, to: web2}
        - *whole
        - within: 20s
          until:
            - connections: {probe: client/web, since: isolated-second, min_ok: 20}
        - expect:
            - connections: {probe: client/web, since: isolated-second, max_gap: 5s}

        # The active director and all others are disconnected from each other for 30s. The client can still reach it.
        - *d1-leads
        - separate: {from: d1, to: d2}
        - separate: {from: d1, to: web2}
        - name: isolated-half
          separate: {from: d1, to: web1}
        - within: 20s
          until:
            - run: {host: d2, command: [drover, status], output: "default  d2 "}
            - address: {host: d1, address: 10.0.0.100, present: false}
        - name: minority
          wait: 30s
        - expect:
            - answers: {probe: client/arp, by: [d2], since: minority}
            - connections: {probe: client/web, since: minority, min_ok: 150, max_gap: 5s}
            - run: {host: d1, command: [drover, members], output: 'd2 +director .* failed(.|\n)*web1 .* failed(.|\n)*web2 .* failed'}
            - run: {host: d2, command: [drover, members], output: 'd1 +director .* failed(.|\n)*web1 .* alive(.|\n)*web2 .* alive'}
        - join: {from: d1, to: d2}
        - join: {from: d1, to: web1}
        - join: {from: d1, to: web2}
        - *whole
        - within: 20s
          until:
            - connections: {probe: client/web, since: isolated-half, min_ok: 20}
        - expect:
            - connections: {probe: client/web, since: isolated-half, max_gap: 5s}

        # The other nodes receive nothing from it, but it receives their packets.
        - *d1-leads
        - separate: {from: d1, to: d2, one_way: true}
        - separate: {from: d1, to: web2, one_way: true}
        - name: mute
          separate: {from: d1, to: web1, one_way: true}
        - within: 20s
          until:
            - run: {host: d2, command: [drover, status], output: "default  d2 "}
        - name: muted
          wait: 10s
        - expect:
            - answers: {probe: client/arp, by: [d2], since: muted}
            - connections: {probe: client/web, since: muted, min_ok: 40, max_gap: 5s}
        - join: {from: d1, to: d2, one_way: true}
        - join: {from: d1, to: web1, one_way: true}
        - join: {from: d1, to: web2, one_way: true}
        - *whole

        # It receives nothing, but the other nodes receive its packets.
        - *d1-leads
        - separate: {from: d2, to: d1, one_way: true}
        - separate: {from: web2, to: d1, one_way: true}
        - name: deaf
          separate: {from: web1, to: d1, one_way: true}
        - within: 20s
          until:
            - run: {host: d2, command: [drover, status], output: "default  d2 "}
        - name: deafened
          wait: 10s
        - expect:
            - answers: {probe: client/arp, by: [d2], since: deafened}
            - connections: {probe: client/web, since: deafened, min_ok: 40}
            - connections: {probe: client/web, since: deaf, max_gap: 5s}
        - join: {from: d2, to: d1, one_way: true}
        - join: {from: web1, to: d1, one_way: true}
        - join: {from: web2, to: d1, one_way: true}
        - *whole

        # A third of the packets to and from it are lost for a minute.
        - *d1-leads
        - name: noise
          impair: {host: d1, loss: 30%}
        - wait: 60s
        - impair: {host: d1}
        - *whole
        - name: quiet
          wait: 0s
        - expect:
            - connections: {probe: client/web, since: noise, min_ok: 100, max_gap: 20s}
        - within: 20s
          until:
            - connections: {probe: client/web, since: quiet, min_ok: 20}
        - expect:
            - connections: {probe: client/web, since: quiet, max_gap: 5s}

  # At all times.
  - run: {host: d1, command: [drover, events]}
  - run: {host: d2, command: [drover, events]}
  - expect:
      - answers: {probe: client/arp, max_several: 0}
      - holders: {address: 10.0.0.100, hosts: [d1, d2], max_overlap: 0s}
