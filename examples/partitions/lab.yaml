title: Network partitions
observe: |
  Two directors and a real server vote. The directors cannot reach each other; the active one cannot reach the real server;
  it receives nothing, although clients still receive its packets; nothing receives its packets; a third of its packets are
  lost. Watch: the side with a majority serves, and there are never two active directors, even if the client can reach both.
timeout: 180s
services: ["10.0.0.100:7"]
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 5s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 20ms, start: manual}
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
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - start: [client/web, client/arp]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}

  # The directors cannot reach each other: the real server's vote decides.
  - name: apart
    separate: {from: d1, to: d2}
  - wait: 3s
  - within: 20s
    until:
      - connections: {probe: client/web, since: apart, min_ok: 100}
  - join: {from: d1, to: d2}

  # One director cannot reach the real server: it is re-elected with the other director's vote, or the other director takes
  # over.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive'}
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - name: novoter
    separate: {from: d1, to: web1}
  - wait: 2s
  - within: 20s
    until:
      - connections: {probe: client/web, since: novoter, min_ok: 50}
  - join: {from: d1, to: web1}

  # The active director receives nothing from the voters. The client can still reach it.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - separate: {from: d1, to: d2}
  - name: isolated
    separate: {from: d1, to: web1}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status], output: "default  d2 "}
      - address: {host: d1, address: 10.0.0.100, present: false}
  - name: minority
    wait: 2s
  - within: 20s
    until:
      - connections: {probe: client/web, since: minority, min_ok: 50}
  - expect:
      - answers: {probe: client/arp, by: [d2], since: minority}
  - run: {host: d1, command: [drover, status]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 2, output: '1 VIP not served'}
      - run: {host: d2, command: [drover, status, --check], exit: 1, output: 'd1 could not take over'}
  - join: {from: d1, to: d2}
  - join: {from: d1, to: web1}
  - name: healed
    within: 15s
    until: # the partition has ended
      - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive(.|\n)*web1 +realserver .* alive'}
      - run: {host: d2, command: [drover, members], output: 'd1 +director .* alive'}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d2, command: [drover, status, --check]}

  # The other nodes receive nothing from it, but it receives their packets.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - separate: {from: d1, to: d2, one_way: true}
  - name: mute
    separate: {from: d1, to: web1, one_way: true}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status], output: "default  d2 "}
      - connections: {probe: client/web, since: mute, min_ok: 50}
  - join: {from: d1, to: d2, one_way: true}
  - join: {from: d1, to: web1, one_way: true}

  # A third of the packets to and from it are lost.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - name: noise
    impair: {host: d1, loss: 30%}
  - wait: 10s
  - impair: {host: d1}
  - name: quiet
    within: 30s
    until:
      - connections: {probe: client/web, since: quiet, min_ok: 100}
      - run: {host: d1, command: [drover, status], output: "default  d[12] "}
  - run: {host: d1, command: [drover, events]}

  # At all times.
  - expect:
      - answers: {probe: client/arp, max_several: 0}
