title: Members of a pool are drained, deleted and stopped
observe: |
  A drain belongs to its node, and drover server delete ends it. The last member serves while its agent drains, on the director and on
  the distributor.
timeout: 300s
memory_mib: 768
networks: [{name: lan, subnets: [10.0.0.0/24]}]
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 5s, start: manual}
      - {name: edge, probe: connect, target: "10.0.0.8:80", every: 100ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 2, every: 500ms, timeout: 30s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run: [{name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}]
  - name: edge
    role: real-server
    addresses: [10.0.0.8]
    run: [{name: drover, command: [drover-distributor, --config, distributor.yaml], ready: {notify: true}}]
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: drover, command: [drover-realserver, --config, web3.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, earlier-drain.yaml]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, status], output: "the drain of former keeps web1 out"}
  - run: {host: d1, command: [drover, server, delete, former]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, status, --check], output: "3 of 3 real"}

  # A drain survives an apply and a restore, and never lists the member.
  - run: {host: d1, command: [drover, server, drain, web3, --wait, 30s], output: "web/web3 gets no new connections"}
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - run: {host: d1, command: [curl, -sXPOST, --unix-socket, /run/drover/director.sock, "http://d/v1/restart"], output: "\\{\\}"}
  - run: {host: d1, command: [drover, diff, site.yaml]}
  - run: {host: d1, command: [sh, -c, "drover save > backup; grep drained_members backup && ! grep real_servers backup"]}
  - run: {host: d1, command: [sh, -c, "drover save --without-drains | diff - site.yaml"]}
  - run: {host: d1, command: [drover, server, undrain, 10.0.0.13, --wait, 30s], output: "web/web3 is no longer drained"}
  - run: {host: d1, command: [drover, restore, backup]}
  - run: {host: d1, command: [drover, server, drain, web2]}
  - run: {host: d1, command: [drover, rollback], output: web2}
  - run: {host: d1, command: [drover, server, delete, web3], exit: 1, output: "its agent is running"}
  - stop: web3/drover
  - run: {host: d1, command: [drover, server, drain, web3, --wait, 30s], output: "already being drained"}
  - run: {host: d1, command: [drover, server, delete, web3, --dry-run], output: "would be forgotten"}
  - run: {host: d1, command: [drover, server, delete, web3], output: "web3 is forgotten"}
  - run: {host: d1, command: [sh, -c, "drover save | diff - site.yaml && ! drover members | grep web3"]}

  - cut: web2
  - within: 40s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 1, output: "drover server delete web2"}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, server, delete, web, web2]}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, status, --check], output: "1 of 1 real"}

  - start: [client/web, client/edge, client/chat]
  - name: last
    within: 20s
    until:
      - connections: {probe: client/web, since: last, min_ok: 10}
  - run: {host: web1, command: [sh, -c, "kill -USR1 $(cat /run/drover/realserver.undrained)"]}
  - name: draining
    within: 30s
    until:
      - run: {host: d1, command: [drover, explain, web1], output: "no other server is available"}
      - run: {host: edge, command: [drover, explain, web1], output: "no other server is available"}
      - connections: {probe: client/web, since: draining, min_ok: 30}
      - connections: {probe: client/edge, since: draining, min_ok: 30}
  - expect:
      - connections: {probe: client/web, since: last, max_failed: 0}
      - connections: {probe: client/edge, since: last, max_failed: 0}

  # A forgotten member joins again, and relieves the one that drains.
  - restore: web2
  - within: 60s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:80 +Route +0'}
      - run: {host: edge, command: [drover, explain, web1], output: 'is drained(.|\n)*its agent is being stopped'}
  - stop: client/chat
