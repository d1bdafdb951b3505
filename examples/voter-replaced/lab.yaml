title: The host with the third vote is replaced
observe: |
  web2 takes over the third vote from web1. The files of all nodes get the new list at once, and their daemons are restarted
  one after the other. The active director is the last one: until then the old list stays in force, and `drover status` shows
  that. There are never two active directors. Finally web1 and the former active director fail together, and d2 serves with
  the vote of web2.
timeout: 200s
memory_mib: 512
networks: [{name: lan, subnets: [10.0.0.0/24]}]
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
      - {name: arp, probe: arp, address: 10.0.0.100, every: 20ms, start: manual}
  - {name: d1, role: director, addresses: [10.0.0.5], run: [{name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}]}
  - {name: d2, role: director, addresses: [10.0.0.6], run: [{name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}]}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - *http
scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "d1 is active"}
  - start: [client/web, client/arp]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 20}

  - name: edited
    apply: {host: d1, from: d1-new.yaml, to: d1.yaml}
  - apply: {host: d2, from: d2-new.yaml, to: d2.yaml}
  - apply: {host: web1, from: web1-new.yaml, to: web1.yaml}
  - apply: {host: web2, from: web2-new.yaml, to: web2.yaml}
  - restart: web2/drover
  - restart: d2/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, checks], output: '(?s)web +web1 +up.*web +web2 +up'}
  - restart: web1/drover
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status, -o, wide], output: "the change waits for d1, which is active"}
  - restart: d1/drover
  - within: 30s
    until:
      - run: {host: d2, command: [drover, events], output: 'voters are now d1, d2, web2 \(were d1, d2, web1\)'}
      - run: {host: d1, command: [drover, members], output: 'd2 +director .* alive'}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, promote, d2], output: "d2 is active"}
  - expect:
      - answers: {probe: client/arp, since: edited, max_several: 2} # during a handover

  - name: lost
    power_off: d1
  - kill: web1/drover
  - within: 20s
    until:
      - connections: {probe: client/web, since: lost, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: lost, max_failed: 0}
