processes:
  d2: [{name: upgraded, command: [drover-director, --config, d2.yaml], ready: {notify: true}, start: manual}]
scenario:
  - run: {host: d1, command: [drover, ban, 203.0.113.0/24], exit: 1, output: 'd2: upgrade to 0.11'}
  - stop: d2/drover
  - start: d2/upgraded
  - within: 60s
    until:
      - run: {host: d1, command: [drover, ban, 203.0.113.0/24]}
  - name: banned
    start: [crawler/web, customer/web]

  # The next upgrade.
  - restart: d1/drover
    within: 120s
  - restart: d2/upgraded
    within: 120s
  - within: 60s
    until:
      - run: {host: d1, command: [drover, bans], output: 203.0.113.0/24}
      - connections: {probe: customer/web, since: banned, min_ok: 10}
  - expect:
      - connections: {probe: crawler/web, since: banned, min_failed: 20, max_ok: 0}
