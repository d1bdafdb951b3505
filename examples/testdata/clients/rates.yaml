scenario:
  - run: {host: d1, command: [nft, -f, rates.nft]}
  - run: {host: d2, command: [nft, -f, rates.nft]}
  - name: begun # each of the crawler's two addresses connects 25 times a second
    start: [customer/web, customer/chat, crawler/web]
  - within: 120s
    until:
      - connections: {probe: crawler/web, since: begun, min_ok: 500, min_failed: 20}
  - expect:
      - connections: {probe: customer/web, since: begun, min_ok: 10, max_failed: 0}
      - streams: {probe: customer/chat, since: begun, min_survived: 5, max_broken: 0}
      - log: {process: d1/drover, lacks: usual path}
