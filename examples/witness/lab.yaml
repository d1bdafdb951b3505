title: Two directors and a witness
observe: |
  Two directors cannot know whether the other one has failed or is just unreachable. A witness has the third vote, and
  nothing else: no VIP, no traffic, no disk. The active director is partitioned: the other two are a majority. The witness is
  partitioned: nothing happens, as the directors are a majority. Then the active director is partitioned, too: the last one
  has one vote of three, and rather than risk two active directors, there is none. Watch: as soon as the witness is back, a
  director serves again.
timeout: 150s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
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

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - start: client/arp
  - start: client/web
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 20}

  - name: cut
    cut: d1
  - within: 20s
    until:
      - address: {host: d2, interface: eth0, address: 10.0.0.100}
      - connections: {probe: client/web, since: cut, min_ok: 50}
  - restore: d1
  - within: 30s
    until:
      - run: {host: d2, command: [drover, members], output: "d1 +director .* alive"}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, promote, d2], output: "default: d2 is active"}

  - name: blind
    cut: witness
  - wait: 2s
  - until:
      - connections: {probe: client/web, since: blind, min_ok: 10}
  - expect:
      - connections: {probe: client/web, since: blind, max_failed: 0}
  - within: 60s
    until:
      - run: {host: d2, command: [drover, status, --check], exit: 1, output: 'no voter to spare'}
  - name: both
    cut: d2
  - within: 10s
    until:
      - address: {host: d1, interface: eth0, address: 10.0.0.100, present: false}
  - wait: 1500ms # until the last lease has ended
  - name: unserved
    wait: 2s
  - expect:
      - address: {host: d1, interface: eth0, address: 10.0.0.100, present: false}
      - answers: {probe: client/arp, by: [], since: unserved}
  - until:
      - run: {host: d1, command: [drover, status, --check], exit: 2, output: '1 VIP not served'}
      - run: {host: d2, command: [drover, status, --check], exit: 2, output: '1 VIP not served'}
  - name: back
    restore: witness
  - within: 30s
    until:
      - address: {host: d1, interface: eth0, address: 10.0.0.100}
      - connections: {probe: client/web, since: back, min_ok: 20}
  - restore: d2
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d2, command: [drover, status, --check]}
  - expect:
      - answers: {probe: client/arp, max_several: 0}
