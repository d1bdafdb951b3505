title: Routine changes and typing errors do not take the site down
observe: |
  A service has min_servers: 1. A misspelled pool and the drain of the last server are rejected, a drain survives "drover apply",
  a check with a wrong port takes no server out, and two deployments at once take turns. Watch: no request fails. Then the
  application stops on all servers, and "drover status --check", the metrics and the events report the outage.
timeout: 150s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 5s, start: manual}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - {<<: *director, name: d2, addresses: [10.0.0.6]}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: agent, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: agent, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - *http

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - &healthy
    within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check], output: '\AOK - healthy; .* 2 of 2 real servers in\z'}
      - run: {host: d2, command: [drover, status, --check]}
  - run: {host: d2, command: [curl, -sf, "http://127.0.0.1:9180/healthz", "http://127.0.0.1:9180/readyz"]}
  - run: {host: web2, command: [drover, status, --check]}
  - start: client/web

  # A misspelled pool.
  - run: {host: d2, command: [sh, -c, "sed 's/pool: web/pool: wbe/' site.yaml >typo.yaml"]}
  - run: {host: d2, command: [drover, diff, typo.yaml], exit: 1, output: '\+ web: pool: wbe\n# warning: service "web" is left with 0 of 2'}
  - run: {host: d2, command: [drover, apply, -f, typo.yaml], exit: 1, output: 'min_servers: 1; no node is a member of pool "wbe"'}
  - run: {host: d2, command: [drover, service, delete, web], exit: 1, output: allow-outage}

  # A drain is operating state.
  - run: {host: d1, command: [drover, server, drain, web2]}
  - run: {host: d1, command: [drover, server, drain, web1], exit: 1, output: 'left with 0 of 1'}
  - run: {host: d1, command: [drover, diff, site.yaml], output: 'still drained: web/web2'}
  - run: {host: d1, command: [drover, apply, -f, site.yaml], output: 'still drained: web/web2'}
  - run: {host: d1, command: [drover, save], output: 'name: web2.*drain: '}
  - until:
      - run: {host: d1, command: [drover, status, --check], exit: 1, output: 'only 1 of 2 real servers'}
  - run: {host: d1, command: [drover, apply, --end-drains, -f, site.yaml], output: '- web: real server: .*web2'}
  - *healthy
  - run: {host: d1, command: [drover, server, undrain, web2, -o, json], output: '"changed": false'}

  # A check with a wrong port.
  - run: {host: d1, command: [sh, -c, "sed 's/port: 80,/port: 88,/' site.yaml | drover apply -f -"], output: '\+ web: check: .*port: 88'}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 1, output: 'a changed check has never passed.* 2 of 2 real servers in'}
      - run: {host: d2, command: [drover, status, --check], exit: 1, output: 'a changed check has never passed.* 2 of 2 real servers in'}
  - run: {host: d1, command: [drover, promote, d2]} # the servers also stay in service during a rolling restart
  - restart: d1/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 1, output: 'a changed check has never passed.* 2 of 2 real servers in'}
  - {within: 30s, until: [run: {host: d1, command: [drover, promote, d1]}]}
  - wait: 1s # until its own checks have failed
  - run: {host: d1, command: [drover, status, --check], exit: 1, output: 'a changed check has never passed.* 2 of 2 real servers in'}
  - run: {host: d1, command: [drover, rollback, --dry-run], output: '- web: check: .*port: 88'}
  - run: {host: d1, command: [drover, rollback], output: '- web: check: .*port: 88'}
  - *healthy

  # Two deployments at once. Their drains must not wait for connections that ended during the promotions.
  - within: 70s
    run: {host: d2, command: [sh, deploy.sh], output: waiting until min_servers permits}
  - *healthy
  - expect:
      - connections: {probe: client/web, min_ok: 20, max_failed: 0}

  # A real outage.
  - kill: [web1/http, web2/http]
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 2, output: '\ACRITICAL - 1 service out'}
      - run: {host: d1, command: [drover, events], output: the site is critical}
      - run:
          host: d2
          command: &scrape [curl, -s, "http://127.0.0.1:9180/metrics"]
          output: 'server_up\{server="web2",service="web"\} 0'
      - run: {host: d2, command: *scrape, output: 'service_up\{service="web"\} 0'}
      - run: {host: d2, command: *scrape, output: director_verdict 2}
  - start: [web1/http, web2/http]
  - *healthy
