title: Ten real servers are restarted under load
observe: |
  Like examples/rolling-restart, with ten servers and as many connections as user-mode Linux can handle.
timeout: 400s
memory_mib: 1024
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 25ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 100, every: 1s, timeout: 10s, lifetime: 3s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
  - {<<: *web, name: web3, addresses: [10.0.0.13]}
  - {<<: *web, name: web4, addresses: [10.0.0.14]}
  - {<<: *web, name: web5, addresses: [10.0.0.15]}
  - {<<: *web, name: web6, addresses: [10.0.0.16]}
  - {<<: *web, name: web7, addresses: [10.0.0.17]}
  - {<<: *web, name: web8, addresses: [10.0.0.18]}
  - {<<: *web, name: web9, addresses: [10.0.0.19]}
  - {<<: *web, name: web10, addresses: [10.0.0.20]}

scenario:
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - run: {host: d1, command: [drover, list], output: '10.0.0.20:7 +Route +1 '}
  - start: [client/web, client/chat]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web1, --wait, 30s]}
  - stop: [web1/http, web1/echo, web1/drover]
  - start: web1/drover
  - start: web1/http
  - start: web1/echo
  - run: {host: d1, command: [drover, server, undrain, web1]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web2, --wait, 30s]}
  - stop: [web2/http, web2/echo, web2/drover]
  - start: web2/drover
  - start: web2/http
  - start: web2/echo
  - run: {host: d1, command: [drover, server, undrain, web2]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web3, --wait, 30s]}
  - stop: [web3/http, web3/echo, web3/drover]
  - start: web3/drover
  - start: web3/http
  - start: web3/echo
  - run: {host: d1, command: [drover, server, undrain, web3]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web4, --wait, 30s]}
  - stop: [web4/http, web4/echo, web4/drover]
  - start: web4/drover
  - start: web4/http
  - start: web4/echo
  - run: {host: d1, command: [drover, server, undrain, web4]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web5, --wait, 30s]}
  - stop: [web5/http, web5/echo, web5/drover]
  - start: web5/drover
  - start: web5/http
  - start: web5/echo
  - run: {host: d1, command: [drover, server, undrain, web5]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web6, --wait, 30s]}
  - stop: [web6/http, web6/echo, web6/drover]
  - start: web6/drover
  - start: web6/http
  - start: web6/echo
  - run: {host: d1, command: [drover, server, undrain, web6]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web7, --wait, 30s]}
  - stop: [web7/http, web7/echo, web7/drover]
  - start: web7/drover
  - start: web7/http
  - start: web7/echo
  - run: {host: d1, command: [drover, server, undrain, web7]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web8, --wait, 30s]}
  - stop: [web8/http, web8/echo, web8/drover]
  - start: web8/drover
  - start: web8/http
  - start: web8/echo
  - run: {host: d1, command: [drover, server, undrain, web8]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web9, --wait, 30s]}
  - stop: [web9/http, web9/echo, web9/drover]
  - start: web9/drover
  - start: web9/http
  - start: web9/echo
  - run: {host: d1, command: [drover, server, undrain, web9]}

  - within: 40s
    run: {host: d1, command: [drover, server, drain, web10, --wait, 30s]}
  - stop: [web10/http, web10/echo, web10/drover]
  - start: web10/drover
  - start: web10/http
  - start: web10/echo
  - run: {host: d1, command: [drover, server, undrain, web10]}

  # The same through a specification.
  - run: {host: d1, command: [drover, apply, -f, without-web1.yaml]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, explain, web/web1], output: 'is drained \(no (active )?connection left'}
      - run: {host: d1, command: [drover, explain, echo/web1], output: 'is drained \(no (active )?connection left'}
  - stop: [web1/http, web1/echo, web1/drover]
  - start: web1/drover
  - start: web1/http
  - start: web1/echo
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - name: restarted
    within: 30s
    until:
      - connections: {probe: client/web, since: restarted, min_ok: 100}
  - expect:
      - connections: {probe: client/web, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 100, max_broken: 0}
