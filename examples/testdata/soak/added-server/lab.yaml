title: A real server that was added under traffic can be drained
observe: |
  The first connections to a new real server end while the directors still process the change. No agent reports its sockets. Watch:
  none of these connections stays active in the kernel, so each drain ends.
timeout: 300s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 25ms, timeout: 5s, start: manual}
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
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80, service_time: 10ms, workers: 10}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}

scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - start: client/web
  - repeat:
      times: 15
      steps:
        - name: added
          run: {host: d1, command: [drover, server, add, -t, "10.0.0.100:80", -r, "10.0.0.12:80", --name, web2]}
        - until:
            - connections: {probe: client/web, since: added, min_ok: 40}
        - within: 30s
          run: {host: d1, command: [drover, server, drain, web/web2, --wait, 20s], output: "web/web2 is drained"}
        - run: {host: d1, command: [drover, server, delete, web/web2]}
