title: The director of a busy site without agents is stopped
observe: |
  About 100 connections begin and end in each second. The last sync message of the old director arrives after some of
  its connections have ended at the new one. They must not count there, or a drain would take 15 minutes.
timeout: 9m
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: short, probe: stream, target: "10.0.0.100:7", count: 40, lifetime: 200ms, every: 250ms, timeout: 10s, start: manual}
      - {name: long, probe: stream, target: "10.0.0.100:8", count: 10, every: 1s, timeout: 10s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run: &director
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - {name: d2, role: director, addresses: [10.0.0.6], run: *director}
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: short, probe: echo, listen: 0.0.0.0:7}
      - {name: long, probe: echo, listen: 0.0.0.0:8}

scenario:
  - &promote
    within: 60s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
      - run: {host: d1, command: [drover, status, --check]}
  - impair: {host: web1, delay: 30ms} # a FIN and the last ACK can reach different directors
  - start: client/long
  - repeat:
      times: 3
      steps:
        - start: client/short
        - within: 60s
          until: # the standby has adopted the length of the holder's messages
            - run: {host: d2, command: [drover, members, -o, json], output: '(?s)"busy": ?true.*"busy": ?true'}
        - stop: d1/drover
        - stop: client/short
        - within: 90s # the stop of the client aborts handshakes, which IPVS counts for 60 s
          until: # a slow machine restores entries before it has read its table, which can revive one between its FIN and its last ACK
            - run: {host: d2, command: [cat, /proc/net/ip_vs], output: '0A00000B:0007 +Route +\d+ +[0-5] '}
        - start: d1/drover
        - *promote
  - expect:
      - streams: {probe: client/long, min_survived: 10, max_broken: 0}
