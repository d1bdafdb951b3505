title: Two directors, one VIP
observe: |
  Two directors and a real server vote on which director holds the VIP. It is handed over on request; then the active
  director is killed with -9, loses its cable, is paused for five seconds, and is shut down. Watch: after a failure, new
  connections are served again within about the lease (350 ms), the twenty streams continue, as the kernels have synchronised
  their connections, and never do two hosts answer for the VIP.
timeout: 330s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 100ms, timeout: 30s, start: manual}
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
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status], output: "default  d[12] "}
  - start: [client/web, client/chat, client/arp]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}
      - streams: {probe: client/chat, since: calm, min_survived: 20}
  - wait: 3s # the kernel sends a connection together with the next one, or after 3 s

  # A handover on request.
  - name: promoted
    within: 30s
    until: # the first attempt may be made during an election
      - run: {host: d1, command: [drover, promote, d2], output: "default: d2 is active"}
  - name: handed
    within: 30s
    until:
      - run: {host: d2, command: [drover, promote, d1], output: "default: d1 is active"}
  - until:
      - connections: {probe: client/web, since: handed, min_ok: 20}
  - run: {host: d1, command: [drover, status]}

  # The process of the active one is killed.
  - name: killed
    kill: d1/drover
  - within: 20s
    until:
      - connections: {probe: client/web, since: killed, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: killed, max_gap: 4s}
  - run: {host: d2, command: [drover, status]}
  - start: d1/drover
  - within: 30s
    until: # a killed voter votes again when all leases that it may have granted have expired
      - run: {host: d1, command: [drover, promote, d2]}
      - run: {host: d2, command: [drover, status, -o, wide], output: '(?m)^d1 +default +d2 '}

  # It loses its cable.
  # On a busy machine leases are longer, and so are the outages: here up to 4 s.
  - within: 180s
    until:
      - run: {host: d2, command: [drover, status, -o, wide], output: 'if d2 failed now, its VIPs would be down for up to (\d+ms|[1-3](\.\d+)?s)'}
  - name: cut
    cut: d2
  - within: 20s
    until:
      - connections: {probe: client/web, since: cut, min_ok: 50}
      - run: {host: d1, command: [drover, status], output: "default  d1 "}
  - expect:
      - connections: {probe: client/web, since: cut, max_gap: 4s}
  - restore: d2
  - within: 30s
    until: # the partition has ended
      - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive'}
      - run: {host: d2, command: [drover, members], output: 'd1 +director .* alive'}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, promote, d1]}

  # It is paused, and then continues: in the meantime, its kernel has silenced it.
  - name: paused
    pause: d1/drover
  - wait: 5s
  - within: 20s
    until:
      - connections: {probe: client/web, since: paused, min_ok: 100}
  - expect:
      - connections: {probe: client/web, since: paused, max_gap: 4s}
  - name: woken
    resume: d1/drover
  - within: 20s
    until:
      - connections: {probe: client/web, since: woken, min_ok: 50}
      - run: {host: d1, command: [drover, status], output: "default  d[12] "}
  - run: {host: d1, command: [drover, events]}

  # The active director is shut down gracefully.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - name: down
    stop: d1/drover
  - within: 20s
    until:
      - connections: {probe: client/web, since: down, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: down, max_gap: 4s}
      - address: {host: d1, address: 10.0.0.100, present: false}

  # At all times.
  - expect:
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
      - answers: {probe: client/arp, max_several: 0}
