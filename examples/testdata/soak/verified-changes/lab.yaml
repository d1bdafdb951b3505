title: Changes that verify themselves
observe: |
  Two distributors serve a client behind two directors. "drover apply --verify" keeps 20 harmless changes, and rejects or undoes a
  missing certificate, an occupied port, a wrong port, an empty pool and a route to a dead pool. Watch: the restore does not need the
  command, keeps a drain, and spares a later change. Distributors that restart serve the last specification that worked.
timeout: 600s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", url: "http://www.example.com/", every: 100ms, timeout: 5s, start: manual}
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
      - {name: agent, command: [drover-realserver, --config, voter.yaml], ready: {notify: true}}
      - {name: proxy, command: [drover-distributor, --config, l1.yaml], start: manual, ready: {notify: true}}
      - {name: other, probe: http, listen: 0.0.0.0:9000}
  - name: l2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: agent, command: [drover-realserver, --config, agent.yaml], ready: {notify: true}}
      - {name: proxy, command: [drover-distributor, --config, l2.yaml], start: manual, ready: {notify: true}}
  - &server
    name: s1
    role: real-server
    addresses: [10.0.0.21]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - {<<: *server, name: s2, addresses: [10.0.0.22]}

scenario:
  - {within: 30s, until: [run: {host: d1, command: [drover, apply, -f, site.yaml]}]}
  - start: [l1/proxy, l2/proxy]
  - &served
    within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check], exit: 2, output: '2 of 2 real servers in, 1 of 2 pools in'}
      - run: {host: d2, command: [drover, status, --check], exit: 2, output: '2 of 2 real servers in, 1 of 2 pools in'}
      - run: {host: client, command: [curl, -fsm, "2", "http://10.0.0.100/"]}
  - start: client/web

  # Harmless changes are kept, although one pool was dead before.
  - {within: 300s, run: {host: d2, command: [sh, harmless.sh], output: '\A20\z'}}
  - run: {host: d1, command: [drover, apply, -f, site.yaml], output: 'service: new'}

  # What distributors or agents reject is never stored.
  - run:
      host: d1
      command: [sh, bad.sh, "s|^listeners:|&\\n  - {address: 0.0.0.0, port: 443, protocol: https, certificates: [{cert: /typo.pem, key: /typo.key}]}|"]
      output: 'not made: rejected by distributor proxy1, proxy2: .*typo.pem'
  - run:
      host: d2
      command: [sh, bad.sh, "s|^listeners:|&\\n  - {address: 0.0.0.0, port: 9000}|", --dry-run]
      output: 'not made: rejected by distributor proxy1: .*9000: address already in use'
  - run: {host: l2, command: [sh, -c, "echo 1 >/proc/sys/net/ipv6/conf/lo/disable_ipv6"]}
  - run:
      host: d1
      command: [sh, bad.sh, "s/^vips: .*/vips: [10.0.0.100, 'fd00::100']/; s/^services:/&\\n  - {address: 'fd00::100', port: 80, pool: distributors}/"]
      output: 'not made: rejected by agent l2: cannot add fd00::100: IPv6 is disabled'

  # Nor is a change that closes an address with clients, or names a pool without members.
  - run: {host: d2, command: [sh, bad.sh, "s/pool: distributors/pool: typo/"], output: 'not made: .* no node is a member of pool "typo"'}
  - run: {host: d2, command: [sh, bad.sh, "/name: web/s/port: 80/port: 88/"], output: 'not made: clients are using TCP 10.0.0.100:80'}
  - run: {host: d1, command: [sh, bad.sh, "s/0.0.0.0, port: 80/0.0.0.0, port: 88/"], output: 'not made: clients are using 0.0.0.0:80'}
  - expect:
      - connections: {probe: client/web, min_ok: 100, max_failed: 0}

  # What harms clients is undone.
  - {within: 40s, run: {host: d1, command: [sh, bad.sh, "s/app, port: 80/app, port: 88/"], output: 'pool app has no .* restored'}}
  - *served
  - {within: 40s, run: {host: d2, command: [sh, bad.sh, "s/app, port: 80, .*/app, port: 80}/"], output: 'pool app has no .* restored'}}
  - *served
  - {within: 40s, run: {host: d1, command: [sh, bad.sh, "s/{pool: app}/{path: \\/app, pool: app}\\n  - {pool: old}/"], output: 'pool old has no .* restored'}}
  - *served
  - {within: 40s, run: {host: d2, command: [sh, bad.sh, "s/pool: distributors/real_servers: [10.0.0.99]/"], output: 'service web serves no clients.* restored'}}
  - *served

  # The command is killed, and a server is drained in the meantime.
  - run: {host: d1, command: [sh, -c, "sed 's/app, port: 80/app, port: 88/' site.yaml >bad.yaml"]}
  - run:
      host: d1
      command: [sh, -c, "drover apply --verify 20s -f bad.yaml >out & until grep -q verifying out; do sleep 0.1; done; kill -9 $!; drover server drain s2"]
  - within: 30s
    until:
      - run: {host: d2, command: [drover, save], output: '(?s)app, port: 80,.*drained:.*s2'}
  - run: {host: d1, command: [drover, server, undrain, s2]}
  - *served

  # Somebody else makes a later change.
  - within: 40s
    run:
      host: d1
      command:
        - sh
        - -c
        - "rm out; drover apply --verify 20s -f bad.yaml >out 2>&1 & until grep -qs verifying out; do sleep 0.1; done;
          sed 's/wrr/rr/' bad.yaml | drover apply -f -; wait $!; echo status $?; cat out; drover save"
      output: '(?s)status 1.*was not undone: a later change is in force.*scheduler: rr'
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - *served

  # The active director fails.
  - {within: 30s, until: [run: {host: d1, command: [drover, promote, d1]}]}
  - run: {host: d2, command: [sh, -c, "sed 's/wrr/rr/' site.yaml >next.yaml; (drover apply --verify 60s -f next.yaml; echo status $?) >out 2>&1 &"]}
  - until: [run: {host: d2, command: [cat, out], output: verifying}]
  - kill: d1/drover
  - {within: 40s, until: [run: {host: d2, command: [cat, out], output: '(?s)it is unknown whether .* director d1 has failed.*status 5'}]}
  - start: d1/drover
  - *served

  # A rejection is overridden, and the distributors restart: one next to the directors, and one without them.
  - within: 20s
    run:
      host: d2
      command: [sh, -c, "sed 's|^listeners:|&\\n  - {address: 0.0.0.0, port: 9000}|' site.yaml | drover apply --allow-rejection -f - 2>&1"]
      exit: 6
      output: '(?s)stays in force on distributor proxy1.*is in force on proxy2'
  - restart: l1/proxy
  - {within: 20s, until: [run: {host: client, command: [curl, -fsm, "2", "http://10.0.0.11/"]}]}
  - {within: 20s, until: [run: {host: d2, command: [drover, status], output: 'proxy1 rejects the new configuration'}]}
  - kill: [d1/drover, d2/drover]
  - {within: 30s, restart: l2/proxy}
  - {within: 20s, until: [run: {host: client, command: [curl, -fsm, "2", "http://10.0.0.12:9000/"]}]}
