title: The active director fails during drains and failures of servers
observe: |
  A real server is down, another one is being drained and has streams left, and a third has just returned and gets its share
  gradually: then the active director is killed. Watch: the other one continues from there, without interrupting service.
  Afterwards all real servers fail at once: as the director may just be unable to reach them, they stay in service, with a
  warning. With a sorry server, that one answers.
timeout: 200s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 3s, start: manual}
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 4, every: 200ms, timeout: 10s, start: manual}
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
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
  - {<<: *web, name: web3, addresses: [10.0.0.13]}
  - name: sorry
    role: real-server
    addresses: [10.0.0.19]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}

scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - within: 20s
    until:
      - run: {host: d1, command: [drover, promote, d1], output: "d1 is active"}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, checks], output: '(?s)web1 +up.*web2 +up.*web3 +up'}
  - start: [client/web, client/chat]
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 40}

  # web1 is drained and its streams continue; web2 is down; web3 returns.
  - run: {host: d1, command: [drover, server, drain, echo/web1], output: "on 2 of 2"}
  - stop: [web2/http, web3/http]
  - within: 20s
    until:
      - run: {host: d1, command: [drover, checks], output: '(?s)web2 +down.*web3 +down'}
  - start: web3/http
  - within: 20s
    until:
      - run: {host: d1, command: [drover, explain, web/web3], output: "slow start: [1-9]0% of its weight"}
      - run: {host: d2, command: [drover, explain, web/web3], output: "slow start: [1-9]0% of its weight"} # as replicated by d1
  - run: {host: d1, command: [drover, explain, echo/web1], output: 'is draining \(2 connections'}
  - name: killed
    kill: d1/drover
  - within: 20s
    until:
      - run: {host: d2, command: [drover, status], output: "default  d2 "} # until then, the kernel of d1 keeps forwarding
      - connections: {probe: client/web, since: killed, min_ok: 40}
  - within: 20s
    until:
      - run: {host: d2, command: [drover, explain, web/web3], output: "slow start: [2-9]0% of its weight"}
      - run: {host: d2, command: [drover, explain, echo/web1], output: 'is draining \(2 connections'}
      - run: {host: d2, command: [drover, checks], output: '(?s)web1 +up.*web2 +down.*web3 +up'}
  - expect:
      - share: {probe: client/web, server: web2, since: killed, max: 0%}
      - streams: {probe: client/chat, min_survived: 4, max_broken: 0}
      - connections: {probe: client/web, since: killed, max_failed: 1} # one may be in its handshake at that moment

  # All fail at once: they stay in service, with a warning. A server that answers again is served normally.
  - name: whole
    start: web2/http
  - within: 20s
    until:
      - run: {host: d2, command: [drover, checks], output: '(?s)web1 +up.*web2 +up.*web3 +up'}
  - name: panic
    pause: web1/http
  - pause: web2/http
  - pause: web3/http
  - within: 20s
    until:
      - run: {host: d2, command: [drover, checks], output: '(?s)web +- +PANIC.*web1 +down.*web2 +down.*web3 +down'}
  - run: {host: d2, command: [drover, explain, web], output: "too many went down at once"}
  - run: {host: d2, command: [ipvsadm, -Ln], output: '(?s)10.0.0.11:80 +Route +[1-9].*10.0.0.12:80 +Route +[1-9].*10.0.0.13:80 +Route +[1-9]'}
  - run: {host: d2, command: [drover, status, --check], exit: 2, output: 'panic mode'}
  - resume: web1/http
  - resume: web2/http
  - resume: web3/http
  - within: 20s
    until:
      - run: {host: d2, command: [drover, checks], output: '(?s)\A[^P]*web1 +up.*web2 +up.*web3 +up'}

  # With a sorry server, that one answers while all have failed.
  - run: {host: d2, command: [drover, apply, -f, sorry.yaml], output: "on 1 of 2"}
  - stop: [web1/http, web2/http, web3/http]
  - within: 20s
    until:
      - table:
          host: d2
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.19:80 -g -w 1
  - name: sorry
    within: 20s
    until:
      - connections: {probe: client/web, since: sorry, min_ok: 20}
  - expect:
      - share: {probe: client/web, server: sorry, since: sorry, min: 100%}
  - run: {host: d2, command: [drover, status, --check], exit: 2, output: 'sorry server'}
  - start: [web1/http, web2/http, web3/http]
  - within: 20s
    until:
      - run: {host: d2, command: [drover, checks], output: '(?s)web1 +up.*web2 +up.*web3 +up'}
  - name: back
    within: 20s
    until:
      - connections: {probe: client/web, since: back, min_ok: 20}
  - expect:
      - share: {probe: client/web, server: sorry, since: back, max: 0%}
  - start: d1/drover
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, --check]}
      - run: {host: d2, command: [drover, status, --check]}
