# The floods of the test are longer than the lab's kernel, which all hosts share, has memory for.
memory_mib: 384
timeout: 1500s
processes:
  router: [{name: flood, command: [./flood, $KIND, "$TARGET"], start: manual}]
  customer: [{name: idle, probe: stream, target: "10.0.0.100:7", count: 20, every: 1m, timeout: 1m, start: manual}]
scenario:
  - run: {host: d1, command: [sh, -c, "cat dns.txt >>d1.yaml"]}
  - run: {host: d2, command: [sh, -c, "cat dns.txt >>d2.yaml"]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, list], output: "10.0.0.11:53"}
      - run: {host: d2, command: [drover, list], output: "10.0.0.11:53"}
  - name: begun
    start: [customer/web, customer/chat, customer/idle]
  - within: 120s
    until:
      - run: {host: d1, command: [drover, explain, web], output: 'handshakes in the last minute: [1-9]'}
  - start: router/flood
  - within: 240s
    until:
      - run: {host: d1, command: [sh, -c, "drover status || true"], output: '(?s)connection table of d[12] is full.*most are from 198\.18\.'}
  - name: full
    wait: $TIME
  - run: {host: d1, command: [sh, -c, "drover status; grep MemAvailable /proc/meminfo; drover top --clients"]}
    within: 60s
  - expect:
      - alive: {process: d1/drover}
      - alive: {process: d2/drover}
      - streams: {probe: customer/chat, since: begun, min_survived: 5, max_broken: 0}
      - streams: {probe: customer/idle, since: begun, min_survived: 20, max_broken: 0}
      - connections: {probe: customer/web, since: full, min_ok: 50, max_failed: 0}
  - stop: router/flood
  - wait: $ENTRIES
  - name: over
    start: crawler/web
  - within: 60s
    until:
      - connections: {probe: crawler/web, since: over, min_ok: $NEW}
