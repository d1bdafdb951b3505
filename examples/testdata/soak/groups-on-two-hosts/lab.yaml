title: Two groups on two hosts that are each director and real server
observe: |
  Each host holds one group, and receives packets for the other one as a real server. Watch: no packet is balanced twice, with IPv6, UDP,
  port lists, persistence and tunnels. Checks are stable, drains end, and connections survive promotions and the failure of a host.
timeout: 300s
memory_mib: 1280
networks:
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.9, "fd00::9"]
    run:
      - &connect {name: web, probe: connect, target: "10.0.0.100:80", every: 250ms, timeout: 10s, start: manual}
      - {<<: *connect, name: hash6, target: "[fd00::100]:80"}
      - {<<: *connect, name: tunnel, target: "10.0.0.102:80"}
      - {<<: *connect, name: ports, target: "10.0.0.101:80"}
      - {<<: *connect, name: sticky6, target: "[fd00::101]:80"}
      - {<<: *connect, name: udp, probe: udp, target: "10.0.0.100:7"}
      - &stream {name: chat, probe: stream, target: "10.0.0.100:7", count: 6, every: 1s, timeout: 40s, start: manual}
      - {<<: *stream, name: chat-ports, target: "10.0.0.101:7"}
      - {<<: *stream, name: chat-tunnel, target: "10.0.0.102:7"}
      - {<<: *stream, name: chat6, target: "[fd00::100]:7"}
  - name: h1
    role: director
    addresses: [10.0.0.1, "fd00::1"]
    run:
      - {name: director, command: [sh, start, director, "1"], ready: {notify: true}}
      - {name: agent, command: [sh, start, realserver, "1"], ready: {notify: true}}
      - &http {name: http, probe: http, listen: "[::]:80"}
      - &echo {name: echo, probe: echo, listen: "[::]:7"}
      - &udp {name: udp, probe: udp-echo, listen: "10.0.0.100:7", start: manual}
  - name: h2
    role: director
    addresses: [10.0.0.2, "fd00::2"]
    run:
      - {name: director, command: [sh, start, director, "2"], ready: {notify: true}}
      - {name: agent, command: [sh, start, realserver, "2"], ready: {notify: true}}
      - *http
      - *echo
      - *udp
  - name: web3
    role: real-server
    addresses: [10.0.0.3, "fd00::3"]
    run:
      - {name: agent, command: [sh, start, realserver, "3"], ready: {notify: true}}
      - *http
      - *echo
      - *udp

scenario:
  - within: 60s
    until:
      - run: {host: h1, command: [drover, promote, h1, --group, a]}
      - run: {host: h1, command: [drover, promote, h2, --group, b]}
  - run: {host: h1, command: [drover, apply, -f, site.yaml]}
  - within: 30s
    until:
      - address: {host: h1, interface: lo, address: 10.0.0.100}
      - address: {host: h2, interface: lo, address: 10.0.0.100}
      - address: {host: web3, interface: lo, address: 10.0.0.100}
  - start: [h1/udp, h2/udp, web3/udp]
  - within: 60s
    until: &healthy
      - run: {host: h1, command: [drover, status, --check], output: "7 of 7 services in, 3 of 3 real"}
      - run: {host: h2, command: [drover, status, --check], output: "7 of 7 services in, 3 of 3 real"}
      - run: {host: h1, command: [drover, diff]}
      - run: {host: h2, command: [drover, diff]}
  - name: split
    start: [client/web, client/hash6, client/tunnel, client/ports, client/sticky6, client/udp]
  - start: [client/chat, client/chat-ports, client/chat-tunnel, client/chat6]
  - within: 60s
    until:
      - connections: {probe: client/web, since: split, min_ok: 45}
  - expect:
      - connections: {probe: client/udp, since: split, max_failed: 0}
      # The checks of the other director also take turns of the scheduler.
      - share: {probe: client/web, since: split, server: h2, min: 15%, max: 50%}
      - share: {probe: client/udp, since: split, server: h2, min: 15%, max: 50%}
      - share: {probe: client/tunnel, since: split, server: h2, min: 15%, max: 50%}
      - share: {probe: client/ports, since: split, server: h1, min: 15%, max: 50%}

  # The groups change places.
  - name: together
    run: {host: h1, command: [drover, promote, h2, --group, a]}
  - within: 30s
    until:
      - connections: {probe: client/web, since: together, min_ok: 20}
  - name: swapped
    run: {host: h1, command: [drover, promote, h1, --group, b]}
  - within: 30s
    until:
      - connections: {probe: client/web, since: swapped, min_ok: 45}
  - within: 60s
    until: *healthy
  - expect:
      - share: {probe: client/web, since: swapped, server: h1, min: 15%, max: 50%}
      - share: {probe: client/ports, since: swapped, server: h2, min: 15%, max: 50%}
      - log: {process: h1/director, since: split, lacks: "is down.*within 2s"}
      - log: {process: h2/director, since: split, lacks: "is down.*within 2s"}

  # The checks of the holder pass the table of the other director. They must not count as connections.
  - within: 45s
    run: {host: h2, command: [drover, server, drain, web, web1, --wait, 40s]}
  - run: {host: h2, command: [drover, server, undrain, web, web1]}

  - expect:
      - connections: {probe: client/web, since: split, max_failed: 0}
      - connections: {probe: client/hash6, since: split, max_failed: 0}
      - connections: {probe: client/tunnel, since: split, max_failed: 0}
      - connections: {probe: client/ports, since: split, max_failed: 0}
      - connections: {probe: client/sticky6, since: split, max_failed: 0}

  # A server that is down stays reachable for the checks of the holder.
  - stop: h1/http
  - within: 30s
    until:
      - run: {host: h2, command: [drover, status, --check], exit: 1}
  - start: h1/http
  - within: 60s
    until: *healthy

  # The director of one host is killed, and restarted after its group has moved.
  - kill: h1/director
  - within: 30s
    until:
      - address: {host: h2, interface: eth0, address: 10.0.0.101}
  - start: h1/director
  - within: 60s
    until: *healthy
  - name: back
    within: 30s
    until:
      - run: {host: h1, command: [drover, promote, h1, --group, b]}
  - within: 30s
    until:
      - connections: {probe: client/web, since: back, min_ok: 45}
  - expect:
      - connections: {probe: client/web, since: back, max_failed: 0}
      - connections: {probe: client/ports, since: back, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 6, max_broken: 0}
      - streams: {probe: client/chat-ports, min_survived: 6, max_broken: 0}
      - streams: {probe: client/chat-tunnel, min_survived: 6, max_broken: 0}
      - streams: {probe: client/chat6, min_survived: 6, max_broken: 0}

  # A third of the streams end with their server.
  - name: cut
    cut: h2
  - within: 40s
    until:
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
  - within: 60s # until the client has no unacknowledged data on these streams
    until:
      - run: {host: client, command: [sh, -c, "ss -4Htn state established dport = :7 | awk '$2 == 0 {n++} END {print NR, n}'"], output: '^12 12\s*$'}
  - expect:
      - streams: {probe: client/chat, min_survived: 4}
      - streams: {probe: client/chat-ports, min_survived: 4}
      - streams: {probe: client/chat-tunnel, min_survived: 4}
