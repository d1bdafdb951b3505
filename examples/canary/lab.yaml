title: A canary, and a switch from blue to green and back
observe: |
  The pool blue has three members, and green has one. "drover service shift" gives green 5 %, 50 % and 100 % of the new clients, and
  returns them to blue. In between, the other director takes over. Watch: green gets its share although it is the smaller pool, no
  request fails, and the long connections to blue survive while its share is 0.
timeout: 400s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 20ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 12, every: 500ms, timeout: 20s, start: manual}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - {<<: *director, name: d2, addresses: [10.0.0.6]}
  - name: blue1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: agent, command: [drover-realserver, --config, voter.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
      - &echo {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: blue2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: agent, command: [drover-realserver, --config, blue.yaml], ready: {notify: true}}
      - *http
      - *echo
  - name: blue3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: agent, command: [drover-realserver, --config, blue.yaml], ready: {notify: true}}
      - *http
      - *echo
  - name: green1
    role: real-server
    addresses: [10.0.0.14]
    run:
      - {name: agent, command: [drover-realserver, --config, green.yaml], ready: {notify: true}}
      - *http
      - *echo

scenario:
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - run: {host: d1, command: [drover, status, --check], output: '3 of 3 real servers in'}
      - run: {host: d1, command: [drover, members], output: green1}
  - {name: begun, start: [client/web, client/chat]}

  - run: {host: d2, command: [drover, service, shift, --dry-run, web, green=5], output: 'the kernel gives blue 95%, green 5%'}
  - {within: 40s, run: {host: d2, command: [drover, service, shift, --verify, 2s, web, green=5], output: is verified}}
  - within: 30s
    until:
      - run: {host: d2, command: [drover, explain, web], output: 'blue 95% \(actual 95%\), green 5% \(actual 5%\)'}
  # A port that the client has used before would return to its previous server.
  - run: {host: client, command: [sh, -c, echo 10000 19999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: canary
    within: 120s
    until:
      - connections: {probe: client/web, since: canary, min_ok: 600}
  - expect:
      - share: {probe: client/web, since: canary, server: green1, min: 4%, max: 6%}

  - run: {host: d1, command: [drover, service, shift, web, green=50]}
  - {within: 30s, until: [run: {host: d1, command: [drover, promote, d2]}]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, explain, web], output: 'blue 50% \(actual 50%\), green 50% \(actual 50%\)'}
  - run: {host: client, command: [sh, -c, echo 20000 29999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: half
    within: 120s
    until:
      - connections: {probe: client/web, since: half, min_ok: 200}
  - expect:
      - share: {probe: client/web, since: half, server: green1, min: 45%, max: 55%}
  - run: {host: d2, command: [curl, -s, "http://127.0.0.1:9180/metrics"], output: 'pool_actual_share_ratio\{[^}]*green[^}]*\} 0.5\n'}

  - run: {host: d1, command: [drover, service, shift, echo, green=0]} # green1 must pass its check before it can replace blue
  - {within: 30s, until: [run: {host: d1, command: [drover, service, shift, echo, green=100]}]}
  - run: {host: d1, command: [drover, service, shift, web, green=100]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, explain, web], output: 'blue 0% \(actual 0%\), green 100% \(actual 100%\)'}
  - name: green
    within: 120s
    until:
      - connections: {probe: client/web, since: green, min_ok: 100}
  - expect:
      - share: {probe: client/web, since: green, server: green1, min: 97%, max: 100%}
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d1, command: [drover, explain, echo], output: 'whose share is 0, and is draining'}
      - address: {host: blue1, address: 10.0.0.100}

  - run: {host: d1, command: [drover, service, shift, web, blue=100]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, explain, web], output: 'blue 100% \(actual 100%\), green 0% \(actual 0%\)'}
  - name: back
    within: 120s
    until:
      - connections: {probe: client/web, since: back, min_ok: 100}
  - expect:
      - share: {probe: client/web, since: back, server: green1, min: 0%, max: 3%}
      - connections: {probe: client/web, since: begun, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 12, max_broken: 0}
