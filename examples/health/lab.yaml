title: Real servers fail in all ways that affect clients
observe: |
  A client requests a page from the VIP ten times per second. The director checks each real server at the VIP as well, and
  through that server only, on the same path as the client's packets. A service hangs, a cable is cut, a server loses the
  VIP, a service is killed, one listens on its own address only: each server is out after two failed probes, "drover
  checks" shows the reason, and it returns automatically. When the director's own cable is cut, all servers seem to fail, and
  stay in the table.
  `drover list` shows nothing of how the director asks.
timeout: 120s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 1s, start: manual}
  - name: director
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: own, probe: http, listen: 10.0.0.13:80, start: manual}
scenario:
  - &whole
    until:
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - run: {host: director, command: [drover, list], output: '\A([^\n]*\n){6}[^\n]*\z'}
  - until:
      - run: {host: director, command: [drover, checks], output: 'web +web3 +up'}
  - run: {host: director, command: [drover, plan, -f, director.yaml], output: '\A# nothing to do$'}
  - run: {host: director, command: [drover, plan, -f, patient.yaml], output: '\A# nothing to do in the table\n# - web: check: .*fall: 2.*\n# \+ web: check: .*fall: 9'}
  - start: client/web

  # The service hangs: it accepts connections, but does not respond.
  - pause: web1/http
  - &out
    until:
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - run: {host: director, command: [drover, checks], output: 'web1 +down .*no answer within 1s'}
  - run: {host: director, command: [drover, plan, -f, director.yaml], output: '\A# nothing to do$'}
  - run: {host: director, command: [drover, status], output: '^  web1 .* out .*no answer within 1s'}
  - resume: web1/http
  - *whole

  # The cable. A server that stays silent is removed, so that its clients connect again.
  - cut: web1
  - *out
  - until:
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - run: {host: director, command: [drover, plan, -f, director.yaml], output: '\A# nothing to do$'}
  - restore: web1
  - *whole

  # The VIP is missing.
  - stop: web1/drover
  - *out
  - run: {host: director, command: [drover, checks], output: 'web1 +down'}
  - start: web1/drover
  - *whole

  # It is killed, and later only listens on its own address, where a check would succeed.
  - kill: web3/http
  - &two
    until:
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 0
  - start: web3/own
  - name: own
    wait: 2s # four intervals
  - expect:
      - connections: {probe: client/web, since: own, max_gap: 3s}
  - *two
  - run: {host: director, command: [drover, checks], output: 'web3 +down .*connection refused'}
  - stop: web3/own
  - start: web3/http
  - *whole
  - run: {host: director, command: [drover, events], output: 'web: web3 is down: the http check of 10.0.0.100:80 failed .connection refused(.|\n)*web: web3 is up'}

  # The director's own cable. If all servers fail at once, it is just as likely that the director cannot reach them: they
  # stay in the table, and clients are served as soon as the director is connected again.
  - cut: director
  - within: 20s
    until:
      - run: {host: director, command: [drover, checks], output: 'web +- +PANIC(.|\n)*web1 +down(.|\n)*web2 +down(.|\n)*web3 +down'}
  - *whole
  - run: {host: director, command: [drover, status, --check], exit: 2}
  - name: repaired
    restore: director
  - within: 20s
    until:
      - connections: {probe: client/web, since: repaired, min_ok: 10}
      - run: {host: director, command: [drover, checks], output: 'web1 +up(.|\n)*web2 +up(.|\n)*web3 +up'}
      - run: {host: director, command: [drover, status, --check]}
  - *whole

  # The entries that the checks need are removed.
  - stop: director/drover
  - expect:
      - run: {host: director, command: [ipvsadm, -Sn], output: '\A\z'}
