title: Both directors are restarted in turn without interrupting service
observe: |
  As for a new version of Drover: the standby is restarted, then the active one, then the first again, each as soon as
  "drover status" shows that the other one has the connection table. Ten of the streams are idle most of the time, so that a
  kernel receives no packet of them. Watch: all streams continue, no connection attempt fails, and new ones are served all
  the time.
timeout: 120s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 3s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 200ms, timeout: 10s, start: manual}
      - {name: silent, probe: stream, target: "10.0.0.100:7", count: 10, every: 8s, timeout: 10s, start: manual}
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
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - start: [client/web, client/chat, client/silent]
  - name: begun
    within: 30s
    until:
      - connections: {probe: client/web, since: begun, min_ok: 50}
      - run: {host: d1, command: [drover, status, -o, wide], output: 'd2 +alive .* backup +[1-9]\d* active, \d+ inactive  '}

  - stop: d2/drover
  - start: d2/drover
    within: 30s
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status, -o, wide], output: 'd2 +alive .* backup +[1-9]\d* active, \d+ inactive  '}
  - stop: d1/drover
  - start: d1/drover
    within: 30s
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status, -o, wide], output: 'd1 +alive .* backup +[1-9]\d* active, \d+ inactive  '}
  - stop: d2/drover
  - start: d2/drover
    within: 30s
  - name: done
    within: 20s
    until:
      - run: {host: d1, command: [drover, status, -o, wide], output: 'd2 +alive .* backup +[1-9]\d* active, \d+ inactive  '}
  - wait: 9s # until the silent ones have spoken again
  - expect:
      - connections: {probe: client/web, since: begun, max_failed: 0, max_gap: 1s}
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
      - streams: {probe: client/silent, min_survived: 10, max_broken: 0}
