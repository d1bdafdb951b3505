title: One specification for directors and distributors
observe: |
  One "drover apply" configures two directors and two distributors: the directors distribute connections to the VIP among the
  distributors, and these route requests by path and host to pools whose members announce themselves. First a distributor is
  drained and restarted, then a real server of a pool, with the same command. Then a distributor is killed, a real server
  loses its cable, and the active director is killed. Watch: no request is lost by a drain, and the right pool answers all of
  them.
timeout: 150s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: app, probe: connect, target: "10.0.0.100:80", url: "http://www.example.com/", every: 200ms, timeout: 5s, start: manual}
      - {name: static, probe: connect, target: "10.0.0.100:80", url: "http://www.example.com/static/a.css", every: 500ms, timeout: 5s, start: manual}
      - {name: img, probe: connect, target: "10.0.0.100:80", url: "http://img.example.com/a.png", every: 500ms, timeout: 5s, start: manual}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - {<<: *director, name: d2, addresses: [10.0.0.6]}
  - name: l1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: agent, command: [drover-realserver, --config, l1.yaml], ready: {notify: true}}
      - {name: drover, command: [drover-distributor, --config, l1-distributor.yaml], start: manual, ready: {notify: true}}
  - name: l2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: agent, command: [drover-realserver, --config, l2.yaml], ready: {notify: true}}
      - {name: drover, command: [drover-distributor, --config, l2-distributor.yaml], start: manual, ready: {notify: true}}
  - name: s1
    role: real-server
    addresses: [10.0.0.21]
    run:
      - {name: agent, command: [drover-realserver, --config, s1.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
  - name: s2
    role: real-server
    addresses: [10.0.0.22]
    run:
      - {name: agent, command: [drover-realserver, --config, s2.yaml], ready: {notify: true}}
      - *http
  - name: s3
    role: real-server
    addresses: [10.0.0.23]
    run:
      - {name: agent, command: [drover-realserver, --config, s3.yaml], ready: {notify: true}}
      - *http

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml, --dry-run], output: '(?s)-A -t 10.0.0.100:80.*\+ pool: \{name: app'}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - start: [l1/drover, l2/drover]
  - within: 30s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:80 +Route +1 (.|\n)*10.0.0.12:80 +Route +1 '}
      - run: {host: d2, command: [drover, list], output: '10.0.0.11:80 +Route +1 (.|\n)*10.0.0.12:80 +Route +1 '}
      - run: {host: d2, command: [drover, status, -o, wide], output: '(?s)l1-distributor +alive +\S+ +\d+\.\d+ +2 +4 .*l2-distributor +alive +\S+ +\d+\.\d+ +2 +4 '}
  - run: {host: l1, command: [drover, route, --config, l1-distributor.yaml, "http://img.example.com/"], output: 'pool +static,.*\n.*server +s3 10.0.0.23:80, up'}
  - run: {host: d2, command: [drover, route, "http://www.example.com/"], output: 'pool +app,'}
  - run: {host: d2, command: [drover, top, -n, "1"], output: 'l1-distributor +distributor +alive '}
  - start: [client/app, client/static, client/img]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/app, since: calm, min_ok: 15}
      - connections: {probe: client/static, since: calm, min_ok: 6}
      - connections: {probe: client/img, since: calm, min_ok: 6}

  # A distributor is drained, restarted and undrained.
  - within: 40s
    run: {host: d1, command: [drover, server, drain, l1, --wait, 30s]}
  - restart: l1/drover
  - run: {host: d2, command: [drover, server, undrain, l1]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:80 +Route +1 '}
      - run: {host: d2, command: [drover, list], output: '10.0.0.11:80 +Route +1 '}

  # The same for a real server of a pool.
  - within: 40s
    run: {host: d1, command: [drover, server, drain, s1, --wait, 30s]}
  - restart: s1/http
  - run: {host: d2, command: [drover, server, undrain, s1]}
  - name: undrained
    within: 30s
    until:
      - share: {probe: client/app, since: undrained, server: s1, min: 20%}
      - connections: {probe: client/app, since: undrained, min_ok: 10}
  - expect:
      - connections: {probe: client/app, max_failed: 0}
      - connections: {probe: client/static, max_failed: 0}
      - connections: {probe: client/img, max_failed: 0}

  # The other distributor is killed.
  - kill: l2/drover
  - within: 20s
    until:
      - run: {host: d1, command: [drover, checks], output: 'l2 +down '}
      - run: {host: d2, command: [drover, checks], output: 'l2 +down '}
  - name: without
    within: 20s
    until:
      - connections: {probe: client/app, since: without, min_ok: 15}
  - expect:
      - connections: {probe: client/app, since: without, max_failed: 0}
  - start: l2/drover
  - within: 20s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.12:80 +Route +1 '}
      - run: {host: d2, command: [drover, list], output: '10.0.0.12:80 +Route +1 '}

  # A real server of a pool loses its cable.
  - name: cut
    cut: s2
  - within: 20s
    until:
      - run: {host: l1, command: [drover, route, --config, l1-distributor.yaml, "http://www.example.com/"], output: 's2 10.0.0.22:80, .*down'}
      - run: {host: l2, command: [drover, route, --config, l2-distributor.yaml, "http://www.example.com/"], output: 's2 10.0.0.22:80, .*down'}
  - name: s2-lost
    within: 20s
    until:
      - connections: {probe: client/app, since: s2-lost, min_ok: 15}
  - expect:
      - connections: {probe: client/app, since: cut, max_failed: 5} # those that s2 had already received
      - connections: {probe: client/app, since: s2-lost, max_failed: 0}
      - connections: {probe: client/static, since: cut, max_failed: 0}
  - restore: s2

  # The active director is killed.
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - name: crashed
    kill: d1/drover
  - within: 20s
    until:
      - address: {host: d2, address: 10.0.0.100}
  - name: taken
    within: 20s
    until:
      - connections: {probe: client/app, since: taken, min_ok: 15}
      - connections: {probe: client/img, since: taken, min_ok: 6}
  - expect:
      - connections: {probe: client/app, since: crashed, max_gap: 4s}

  # At all times, only servers of the right pool have answered requests.
  - expect:
      - share: {probe: client/app, server: s3, max: 0%}
      - share: {probe: client/static, server: s3, min: 100%}
      - share: {probe: client/img, server: s3, min: 100%}
