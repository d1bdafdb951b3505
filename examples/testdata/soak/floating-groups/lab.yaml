title: Trackers per group, preferences and role hooks on three directors
observe: |
  One address follows the primary of a database, one a replica, and one a web server. A role hook keeps a provider's floating IP
  on the director with the web server's address. Watch: a preference overrides priority and preempt without moving the address
  back and forth, a failed hook is not repeated, and a late request to the provider is corrected.
timeout: 240s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: provider
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: api, command: [haproxy, -db, -f, provider.cfg], ready: {tcp: "127.0.0.1:8000"}}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 50ms}
      - {name: arp-primary, probe: arp, address: 10.0.0.101, every: 50ms}
  - name: h1
    role: director
    addresses: [10.0.0.5]
    run:
      - &web {name: web, probe: http, listen: "0.0.0.0:80"}
      - {name: drover, command: [sh, start, h1, "200"], ready: {notify: true}}
  - name: h2
    role: director
    addresses: [10.0.0.6]
    run:
      - *web
      - {name: drover, command: [sh, start, h2, "150"], ready: {notify: true}}
  - name: h3
    role: director
    addresses: [10.0.0.7]
    run:
      - *web
      - {name: drover, command: [sh, start, h3, "100"], ready: {notify: true}}

scenario:
  - name: start
    within: 60s
    until:
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
      - address: {host: h1, interface: eth0, address: 10.0.0.102}
      - run: {host: provider, command: &owner [curl, -sH, "Authorization: Bearer example", "10.0.0.2:8000/floating-ips"], output: h1}
  - expect:
      - answers: {probe: provider/arp-primary, by: []}

  # Each address follows its own tracker.
  - run: {host: h1, command: [touch, /run/primary]}
  - until:
      - address: {host: h1, interface: eth0, address: 10.0.0.101}
      - address: {host: h2, interface: eth0, address: 10.0.0.102}
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
      - log: {process: h1/drover, matches: "role hook database failed for active"}
  - run: {host: h1, command: [drover, status]}
  - run: {host: h1, command: [rm, /run/primary]}
  - run: {host: h3, command: [touch, /run/primary]}
  - until:
      - address: {host: h3, interface: eth0, address: 10.0.0.101}
      - run: {host: h1, command: [xargs, -a, /run/roles], output: "^(standby )?fault (standby )?active fault\\s*$"}

  # The address skips a director with a higher priority whose tracker fails, and preempt does not bring it back.
  - name: h2-failed
    stop: h2/web
  - until:
      - log: {process: h2/drover, since: h2-failed, matches: 'tracker web fails \(connection refused'}
  - stop: h1/web
  - until:
      - address: {host: h3, interface: eth0, address: 10.0.0.100}
      - run: {host: provider, command: *owner, output: h3}
  - name: moved
    wait: 5s
  - expect:
      - holders: {address: 10.0.0.100, since: moved, hosts: [h3]}
      - holders: {address: 10.0.0.100, since: h2-failed, hosts: [h1, h3]}

  # A request of the previous director reaches the provider late.
  - run: {host: provider, command: [curl, -sX, POST, -H, "Authorization: Bearer example", "10.0.0.2:8000/assign?server=h1"], output: h1}
  - until:
      - run: {host: provider, command: *owner, output: h3}

  # The only director with a web server freezes: another one takes over within the lease, although its tracker fails.
  - name: frozen
    pause: h3/drover
  - until:
      - run: {host: provider, command: *owner, output: "h[12]"}
  - expect:
      - holders: {address: 10.0.0.100, since: frozen, max_gap: 3600ms}
  - resume: h3/drover
  - within: 60s
    until:
      - address: {host: h3, interface: eth0, address: 10.0.0.100}
      - run: {host: provider, command: *owner, output: h3}

  # When the trackers are equal again, the priority decides.
  - start: h1/web
  - within: 30s
    until:
      - address: {host: h1, interface: eth0, address: 10.0.0.100}
      - run: {host: provider, command: *owner, output: h1}
  - stop: h3/drover
  - expect:
      - run: {host: h3, command: [xargs, -a, /run/roles], output: "active stop\\s*$"}
      - answers: {probe: provider/arp, max_several: 0}
      - answers: {probe: provider/arp-primary, max_several: 0}
