title: A script owns a service next to the specification
observe: |
  A script writes a source through a standby director. Watch: clients are served, changes of the specification do not
  affect the source, and the other director takes it over.
timeout: 150s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.130:80", every: 50ms, timeout: 5s, start: manual}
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
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}

scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - run: {host: d2, command: [sh, follow.sh, 10.0.0.11]}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, explain, shop], output: "is in, served by d.; it belongs to source consul"}
  - start: client/web
  - name: calm
    run: {host: d2, command: [sh, follow.sh, 10.0.0.11, 10.0.0.12]}
  - expect:
      - run: {host: d1, command: [sh, follow.sh, 10.0.0.11, 10.0.0.12], output: unchanged}
      - run: {host: d1, command: [drover, service, add, -t, "10.0.0.100:80"]}
      - run: {host: d1, command: [drover, rollback]}
      - run: {host: d1, command: [drover, save], output: '\Avips: \[\]\nservices: \[\]\nsources: .*\s*\z'}
      - run: {host: d2, command: [drover, save, --source, consul], output: 10.0.0.12}
      - run: {host: d1, command: [sh, -c, "! drover server drain shop 10.0.0.11 2>&1"], output: "the sources are.* consul"}
      - run:
          host: d1
          command: [sh, -c, "echo '{vips: [10.0.0.2], services: []}' | drover apply --source consul -f - 2>&1; test $? != 0"]
          output: "10.0.0.2 is .* no host uses"
      - run: {host: d1, command: [drover, rollback, --source, consul]}
      - run: {host: d1, command: [drover, history, --source, consul], output: "rollback to"}
  - within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 40}
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0}
  - name: lost
    power_off: d1
  - within: 30s
    until:
      - run: {host: d2, command: [drover, explain, shop], output: "is in, served by d2"}
      - connections: {probe: client/web, since: lost, min_ok: 40}
