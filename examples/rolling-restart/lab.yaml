title: Real servers are restarted in turn without interrupting service
observe: |
  Connections are opened all the time, and some last for seconds. Each real server is drained, restarted and undrained:
  "drover server drain --wait" returns when its last connection has ended. Then one more is drained through the
  specification. Watch: no connection fails, and none breaks.
timeout: 120s
memory_mib: 512
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 30ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 1s, timeout: 10s, lifetime: 3s, start: manual}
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

scenario:
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.13:7 +Route +1 '}
  - start: [client/web, client/chat]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 50}

  # Each drain gets unused client ports: in rare cases, Linux 7.2 sends a reused one to the drained server, which ignores it.
  - run: {host: client, command: [sh, -c, echo 10000 14999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - within: 40s
    run: {host: d1, command: [drover, server, drain, web1, --wait, 30s]}
  - stop: [web1/http, web1/echo, web1/drover]
  - start: web1/drover
  - start: web1/http
  - start: web1/echo
  - run: {host: d1, command: [drover, server, undrain, web1]}

  - run: {host: client, command: [sh, -c, echo 15000 19999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - within: 40s
    run: {host: d1, command: [drover, server, drain, web2, --wait, 30s]}
  - stop: [web2/http, web2/echo, web2/drover]
  - start: web2/drover
  - start: web2/http
  - start: web2/echo
  - run: {host: d1, command: [drover, server, undrain, web2]}

  # The same through a specification.
  - run: {host: client, command: [sh, -c, echo 20000 24999 >/proc/sys/net/ipv4/ip_local_port_range]}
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
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
