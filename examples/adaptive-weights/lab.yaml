title: A server with half the CPU power gets half the load
observe: |
  A page keeps a worker busy for 160 ms, and one of the two real servers has half as many workers: together they can serve 25
  and 12.5 pages per second. A client opens a connection every 36 ms, regardless of earlier responses: 28 per second. With
  equal weights the small server gets 14 of them, and its queue grows. Then the weights follow the loads that the services
  report: the queue disappears, and the 99th percentile of the response time is compared with the one before. "drover
  explain" shows the loads. Finally the active director is killed, and the other one continues with the same weights.
timeout: 270s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 36ms, timeout: 30s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80, service_time: 160ms, workers: 4}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80, service_time: 160ms, workers: 2}

scenario:
  - within: 20s
    until:
      - run: {host: d1, command: [drover, apply, -f, fixed.yaml], output: "on 2 of 2 directors|unchanged"}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:80 +Route +1 (.|\n)*10.0.0.12:80 +Route +1 '}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - name: fixed
    start: client/web
  - wait: 14s
  - expect:
      - share: {probe: client/web, since: fixed, server: web1, min: 45%}
      - latency: {probe: client/web, since: fixed, min: 300ms}

  - within: 20s
    until: # roles may have changed: the active director reports the weights
      - run: {host: d1, command: [drover, promote, d1], output: "d1 is active"}
  - name: switched
    run: {host: d1, command: [drover, apply, -f, adaptive.yaml], output: "on 2 of 2 directors"}
  - within: 180s
    until: # the queue of web2 is empty, and its weight, which fell below 67 % until then, has recovered
      - run: {host: d1, command: [drover, explain, web2], output: 'adaptive weight, [5-8].% of the configured weight( and [a-z]+)?: load 0[0-9.]+, mean of all [0-9.]+'}
  - name: adaptive
    wait: 12s
  - expect:
      - share: {probe: client/web, since: adaptive, server: web1, min: 55%, max: 80%}
      - latency: {probe: client/web, since: adaptive, below: {since: fixed, to: switched}}
      - connections: {probe: client/web, since: fixed, max_failed: 0}
  - run: {host: d1, command: [drover, service, list]}
  - run: {host: d1, command: [drover, events], output: 'weights +web: web[12] adaptive weight'}

  # The other director has the same weights, and continues from there.
  - within: 20s
    until:
      - run: {host: d2, command: [drover, list], output: '10.0.0.12:80 +Route +(1[0-7]|[89]) '}
  - name: killed
    kill: d1/drover
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status], output: "default  d2 "}
  - wait: 3s
  - expect:
      - run: {host: d2, command: [drover, list], output: '10.0.0.12:80 +Route +(1[0-7]|[89]) '}
      - run: {host: d2, command: [drover, explain, web2], output: 'served by d2(.|\n)*adaptive weight, [4-8].%'}
      - share: {probe: client/web, since: killed, server: web1, min: 55%, max: 80%}
