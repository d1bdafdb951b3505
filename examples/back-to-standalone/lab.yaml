title: A cluster becomes a standalone director
observe: |
  Both directors of a cluster are killed with -9, and their kernels keep the settings for a cluster: a standby director that
  forwards nothing, and lease fencing that silences the VIP. Then the operator removes the cluster from one director's file
  and starts it. Watch: it resets these settings, reports that, and serves.
timeout: 90s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 2s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
      - {name: standalone, command: [drover-director, --config, standalone.yaml], ready: {notify: true}, start: manual}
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

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - within: 30s
    until: # so that d1 is the one that released the VIP
      - run: {host: d1, command: [drover, promote, d2], output: "default: d2 is active"}
      - run: {host: d1, command: [drover, list, --daemon], output: "backup"}
  - kill: [d1/drover, d2/drover]
  - within: 20s
    until:
      - address: {host: d2, address: 10.0.0.100, present: false}
  - run: {host: d2, command: [drover, status, --check], exit: 3}
  - name: standalone
    start: d1/standalone
  - start: client/web
  - name: served
    within: 20s
    until:
      - connections: {probe: client/web, since: served, min_ok: 50}
  - expect:
      - connections: {probe: client/web, since: served, max_failed: 0}
      - log: {process: d1/standalone, matches: 'removed the lease fencing of a previous process'}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check]}
