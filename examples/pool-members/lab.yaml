title: Weights, a backup server and drains for the members of a pool
observe: |
  A director sets the weight of one member, and makes another a backup server. A member drains itself, but cannot end an operator's drain.
  When the regular servers fail, the backup serves until one returns, also with persistence. At last, the specification lists the servers
  instead of naming their pool. Watch: "drover status" on a member shows what the directors think of it, and no agent releases the VIP
  while a service lists its host.
timeout: 400s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 4, every: 500ms, timeout: 20s, start: manual}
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
      - {name: agent, command: [drover-realserver, --config, voter.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
      - &echo {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: agent, command: [drover-realserver, --config, member.yaml], ready: {notify: true}}
      - *http
      - *echo
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: agent, command: [drover-realserver, --config, member.yaml], ready: {notify: true}}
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
  - {name: begun, start: client/web}

  # Settings of members.
  - run: {host: d2, command: [drover, server, edit, -w, "3", web, web1]}
  - run: {host: d2, command: [drover, server, edit, --backup, web, web3]}
  - run: {host: d2, command: [drover, server, edit, -w, "2", web, web9], exit: 1, output: allow-absent}
  - run: {host: d2, command: [drover, server, edit, -w, "2", --allow-absent, web, web9]}
  - run: {host: d2, command: [drover, history], output: 'server edit -w 3 web web1'}
  - until:
      - run: {host: d1, command: [drover, explain, web, web3], output: 'is a backup server, and is not needed'}
  - name: weighted
    within: 120s
    until:
      - connections: {probe: client/web, since: weighted, min_ok: 100}
  - expect:
      - share: {probe: client/web, since: weighted, server: web1, min: 70%, max: 80%}
      - run: {host: d1, command: [drover, status, --check]}

  # A member drains itself, within min_servers.
  - {within: 40s, run: {host: web2, command: [drover, server, drain, --self, --wait, 30s]}}
  - run: {host: web2, command: [drover, status, --check], exit: 1, output: 'gets no new clients'}
  - run: {host: web2, command: [drover, explain, --self], output: 'real server web2 .* is drained'}
  - run: {host: web1, command: [drover, server, drain, --self], exit: 1, output: min_servers}
  - {within: 40s, run: {host: web2, command: [drover, server, undrain, --self, --wait, 30s]}}
  - run: {host: d1, command: [drover, server, drain, web2]}
  - run: {host: web2, command: [drover, server, drain, --self]}
  - run: {host: web2, command: [drover, server, undrain, --self], exit: 1, output: 'may not end the drain of another'}
  - {within: 40s, run: {host: d2, command: [drover, server, undrain, web2, --wait, 30s]}}
  - {within: 40s, run: {host: web3, command: [drover, server, drain, --self, --wait, 30s]}}
  - {within: 40s, run: {host: web3, command: [drover, server, undrain, --self, --wait, 30s], output: 'is a backup server'}}

  # The backup server pages, even if only drains have put it into service.
  - run: {host: d1, command: [drover, server, drain, web, web1]}
  - run: {host: d1, command: [drover, server, drain, --allow-outage, web, web2]}
  - within: 90s
    until:
      - run: {host: d1, command: [drover, status, -o, wide], output: '(?s)INCIDENT.*runs on its backup servers'}
  - run: {host: d1, command: [drover, server, undrain, web1]}
  - {within: 40s, run: {host: d1, command: [drover, server, undrain, web2, --wait, 30s]}}
  - expect:
      - connections: {probe: client/web, since: begun, max_failed: 0}

  # It takes over after failures, and persistence keeps no client on it.
  - run: {host: d1, command: [drover, service, edit, -p, 10m, web]}
  - kill: [web1/http, web2/http]
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 1, output: 'backup servers'}
      - run: {host: web2, command: [drover, status, --check], exit: 2}
  - name: backup
    within: 120s
    until:
      - connections: {probe: client/web, since: backup, min_ok: 20}
  - expect:
      - share: {probe: client/web, since: backup, server: web3, min: 100%, max: 100%}
  - within: 40s # a standby also sees the end of a drain if the failure has removed the server from the table
    until:
      - run: {host: d1, command: [sh, -c, '! drover list -n | grep 10.0.0.11:80']}
  - {within: 40s, run: {host: d2, command: [drover, server, drain, web, web1, --wait, 30s]}}
  - run: {host: d2, command: [drover, server, undrain, web, web1]}
  - start: [web1/http, web2/http]
  - within: 30s
    until:
      - run: {host: d1, command: [drover, status, --check]}
  - name: returned
    within: 120s
    until:
      - connections: {probe: client/web, since: returned, min_ok: 20}
  - expect:
      - share: {probe: client/web, since: returned, server: web3, min: 0%, max: 0%}

  # The specification lists two of the servers.
  - run: {host: d1, command: [drover, server, drain, web3]}
  - {name: listed, start: client/chat}
  - run: {host: d1, command: [drover, apply, -f, listed.yaml]}
  - within: 40s
    until:
      - address: {host: web3, address: 10.0.0.100, present: false}
      - run: {host: d1, command: [drover, list], output: '(?s)10.0.0.11:7 +Tunnel.*10.0.0.12:7 +Tunnel'}
      - connections: {probe: client/web, since: listed, min_ok: 100}
  - run: {host: d1, command: [drover, rollback]}
  - within: 30s
    until:
      - address: {host: web3, address: 10.0.0.100}
  - expect:
      - connections: {probe: client/web, since: listed, max_failed: 0}
      - streams: {probe: client/chat, min_survived: 4, max_broken: 0}
