timeout: 900s
scenario:
  - name: begun
    start: [customer/web, customer/chat, crawler/web]
  - run: {host: d1, command: [bash, many.sh]}
    within: 600s
  - wait: 1s
  - name: banned
    within: 30s
    until:
      - connections: {probe: crawler/web, since: banned, min_failed: 50, max_ok: 0}
  - expect:
      - connections: {probe: customer/web, since: begun, min_ok: 5, max_failed: 0}
      - streams: {probe: customer/chat, since: begun, min_survived: 5, max_broken: 0}
      - run: {host: d2, command: [drover, bans], output: 'list many \(100000\)'}
      - run: {host: d2, command: [sh, -c, "drover bans | wc -l"], output: '^203\b'}
