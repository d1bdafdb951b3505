title: Two directors and a witness, with the shortest lease of the presets
observe: |
  d1 has the VIP, d2 is the standby, and w, which serves nothing, has the third vote. The active director fails four times:
  its cable, its daemon killed with -9, its daemon frozen for 10 s, its power. Twice it steps down: when it is stopped, and
  after `drover promote`. Each time the other one serves within moments, all streams continue, and never do two directors
  answer for the VIP.

  All hosts of a lab share one CPU. While one director starts or wakes up, the other one may have to wait for it longer than
  such a lease lasts, and lose the VIP. Therefore the director that is supposed to fail is promoted before each fault, and a
  fault that affected the other director is not counted.
timeout: 50m
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 10ms, timeout: 3s}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 50, every: 200ms, timeout: 20s, start: manual}
  - name: watcher # by itself, so that its questions are not answered to the client
    role: client
    addresses: [10.0.0.3]
    run:
      - {name: arp, probe: arp, address: 10.0.0.100, every: 10ms}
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
  - name: w
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: drover, command: [drover-realserver, --config, web3.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
scenario:
  - within: 20s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - address: {host: d1, interface: eth0, address: 10.0.0.100}
      - table:
          host: d1
          equals: &table |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.13:7 -g -w 1
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
      - table: {host: d2, equals: *table} # the standby has the table, too
  - name: calm
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0}
      - holders: {address: 10.0.0.100, since: calm, hosts: [d1, d2], max_overlap: 0ms}

  # After a stall, directors extend their leases for a while, and with them the time of a failover (docs/guarantees.md#longer-leases).
  # Each further stall starts that time again. The check pauses, because commands in a loop would use the whole CPU.
  - within: 10m
    until:
      - run: &normal_d1 {host: d1, command: [sh, -c, "! drover status -o wide | grep 'lease .* instead of' || ! sleep 5"]}
  - start: client/chat
  - name: quiet # what the machine that measures has by itself
    wait: 2s
    wait_up_to: 3s # so that the fault occurs at a random time between two renewals
  - measure: {fault: none, since: quiet, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100}
  - name: cut
    cut: d1
  - wait: 2s
  - measure: {fault: cable cut, since: cut, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d1, gap_median: 200ms, gap_below: keepalived-fast}
  - expect:
      - connections: {probe: client/web, since: cut, max_gap: 1s}
      - streams: {probe: client/chat, since: cut, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: cut, hosts: [d1, d2], max_overlap: 0ms}
  - restore: d1
  - within: 20s
    until:
      - table: {host: d1, equals: *table}
  - expect: # also when d1 is back on the network
      - holders: {address: 10.0.0.100, since: cut, max_overlap: 0ms}

  # The address stays on the interface for a moment after the daemon was killed, and clients should not be affected.
  - restart: client/chat
  - within: 20s
    until:
      - run: {host: d2, command: [drover, promote, d2]}
      - address: {host: d2, interface: eth0, address: 10.0.0.100}
      - address: {host: d1, address: 10.0.0.100, present: false}
  - within: 10m
    until:
      - run: &normal_d2 {host: d2, command: [sh, -c, "! drover status -o wide | grep 'lease .* instead of' || ! sleep 5"]}
  - wait: 1500ms # until the other director knows the streams, and at any moment between two renewals
    wait_up_to: 2500ms
  - name: killed
    kill: d2/drover
  - wait: 4s
  - measure: {fault: kill -9, since: killed, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d2, gap_median: 200ms}
  - expect:
      - connections: {probe: client/web, since: killed, max_gap: 1s, max_failed: 0}
      - streams: {probe: client/chat, since: killed, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: killed, hosts: [d1, d2], max_overlap: 0ms}
  - within: 4s
    until:
      - address: {host: d2, address: 10.0.0.100, present: false}
  - start: d2/drover
  - within: 20s
    until:
      - table: {host: d2, equals: *table}

  - restart: client/chat
  - within: 20s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - address: {host: d1, interface: eth0, address: 10.0.0.100}
      - address: {host: d2, address: 10.0.0.100, present: false}
  - {within: 10m, until: [{run: *normal_d1}]}
  - wait: 1500ms # until the other director knows the streams, and at any moment between two renewals
    wait_up_to: 2500ms
  - name: frozen
    pause: d1/drover
  - wait: 10s
  - resume: d1/drover
  - wait: 2s
  - measure: {fault: SIGSTOP for 10 s, since: frozen, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d1, gap_median: 200ms}
  - expect:
      - connections: {probe: client/web, since: frozen, max_gap: 1s}
      - streams: {probe: client/chat, since: frozen, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: frozen, hosts: [d1, d2], max_overlap: 0ms}
  - within: 20s
    until:
      - table: {host: d1, equals: *table}

  - restart: client/chat
  - within: 20s
    until:
      - run: {host: d2, command: [drover, promote, d2]}
      - address: {host: d2, interface: eth0, address: 10.0.0.100}
      - address: {host: d1, address: 10.0.0.100, present: false}
  - wait: 1500ms # until the other director knows the streams, and at any moment between two renewals
    wait_up_to: 2500ms
  - name: stopped
    stop: d2/drover
  - wait: 3300ms # longer than a connection attempt may take
  - measure: {fault: graceful stop, since: stopped, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d2, gap_median: 30ms}
  - expect:
      - connections: {probe: client/web, since: stopped, max_gap: 1s, max_failed: 0}
      - streams: {probe: client/chat, since: stopped, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: stopped, hosts: [d1, d2], max_overlap: 0ms}
  - start: d2/drover
  - within: 20s
    until:
      - table: {host: d2, equals: *table}

  - restart: client/chat
  - within: 20s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - address: {host: d1, interface: eth0, address: 10.0.0.100}
      - address: {host: d2, address: 10.0.0.100, present: false}
  - wait: 1500ms # until the other director knows the streams, and at any moment between two renewals
    wait_up_to: 2500ms
  - name: promoted
    run: {host: d1, command: [drover, promote, d2]}
  - wait: 3300ms # longer than a connection attempt may take
  - measure: {fault: promote, since: promoted, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d1, gap_median: 30ms}
  - expect:
      - connections: {probe: client/web, since: promoted, max_gap: 1s, max_failed: 0}
      - streams: {probe: client/chat, since: promoted, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: promoted, hosts: [d1, d2], max_overlap: 0ms}
  - within: 20s
    until:
      - table: {host: d1, equals: *table}

  - restart: client/chat
  - within: 20s
    until:
      - run: {host: d2, command: [drover, promote, d2]}
      - address: {host: d2, interface: eth0, address: 10.0.0.100}
      - address: {host: d1, address: 10.0.0.100, present: false}
  - {within: 10m, until: [{run: *normal_d2}]}
  - wait: 1500ms # until the other director knows the streams, and at any moment between two renewals
    wait_up_to: 2500ms
  - name: power
    power_off: d2
  - wait: 2s
  - measure: {fault: power off, since: power, connections: client/web, handshakes: true, streams: client/chat, address: 10.0.0.100, active: d2, gap_median: 200ms, gap_below: keepalived-fast}
  - expect:
      - connections: {probe: client/web, since: power, max_gap: 1s}
      - streams: {probe: client/chat, since: power, min_survived: 50, max_broken: 0}
      - holders: {address: 10.0.0.100, since: power, hosts: [d1, d2], max_overlap: 0ms}
  - power_on: d2
  - within: 20s
    until:
      - table: {host: d2, equals: *table}
  - expect:
      - holders: {address: 10.0.0.100, since: power, max_overlap: 0ms}
