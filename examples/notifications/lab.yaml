title: Notifications by webhook and program
observe: |
  Two directors notify a webhook and run a program that writes a log. A real server fails and recovers: only the active
  director reports it. The VIP is handed over: each director reports its own change of role, and then the other one reports
  changes of real servers. While the webhook is unavailable, events are queued and later delivered in order, and "drover
  status" warns.
timeout: 120s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: hook
    role: client
    addresses: [10.0.0.20]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
scenario:
  - within: 30s
    until: # the first attempt may be made during an election
      - run: {host: d1, command: [drover, promote, d1], output: "default: d1 is active"}
  - within: 10s
    until:
      - run: {host: d1, command: [drover, checks], output: '(?s)web1 +up.*web2 +up'}

  # All sinks can be tested.
  - run: {host: d1, command: [drover, notify, test], exit: 1, output: '(?s)hook +webhook +\S+ +accepted.*diary +script +\S+ +accepted.*pager +script +\S+ +FAILED: exit status 1'}
  - run: {host: d2, command: [drover, notify, test, diary]}
  - wait: 2s # wait until the notifications about the start have arrived; the logs start now
  - run: {host: d1, command: [sh, -c, ": >/run/diary"]}
  - run: {host: d2, command: [sh, -c, ": >/run/diary"]}

  # A real server fails: d1 reports it.
  - kill: web2/http
  - within: 10s
    until:
      - run: {host: d1, command: [cat, /run/diary], output: 'health: web: web2 is down: '}
      - run: {host: d2, command: [drover, events], output: 'health +web: web2 is down: '} # d2 has recorded it, too
  - wait: 2s # for d2 to make sure that d1 is there
  - run: {host: d2, command: [sh, -c, "! grep health: /run/diary"]}
  - start: web2/http
  - within: 10s
    until:
      - run: {host: d1, command: [cat, /run/diary], output: 'health: web: web2 is up'}

  # Each director reports its own change of role in a handover, and then d2 reports the real servers.
  - run: {host: d1, command: [drover, promote, d2], output: "default: d2 is active"}
  - within: 10s
    until:
      - run: {host: d1, command: [cat, /run/diary], output: 'role: group default: standby'}
      - run: {host: d2, command: [cat, /run/diary], output: 'role: group default: active'}
  # The webhook is unavailable.
  - kill: hook/http
  - kill: web2/http
  - within: 10s
    until:
      - run: {host: d2, command: [cat, /run/diary], output: 'health: web: web2 is down: '}
      - run: {host: d2, command: [drover, status], output: 'WARNING: notifications to hook have been failing for \S+ \(.*connection refused\), with \d queued and 0 dropped'}
  - start: web2/http
  - within: 10s
    until:
      - run: {host: d2, command: [cat, /run/diary], output: 'health: web: web2 is up'}
  - start: hook/http
  - within: 20s
    until:
      - run: {host: d2, command: [drover, notify, list], output: 'hook +webhook +\d+ +0 +0 .* ok '}
  - run: {host: d1, command: [sh, -c, "test $(grep -c health: /run/diary) = 2"]} # web2 down, web2 up
  - run: {host: d2, command: [drover, notify, list, -o, json]}

  # d2 fails together with a real server: d1 takes over, and reports both.
  - kill: [d2/drover, web2/http]
  - within: 30s
    until:
      - run: {host: d1, command: [sh, -c, "grep health: /run/diary | tail -n 1"], output: 'health: web: web2 is down: '}
      - run: {host: d1, command: [cat, /run/diary], output: 'role: failover: d1 has taken over group default from d2'}
  - run: {host: d2, command: [sh, -c, "! grep failover: /run/diary"]} # its takeover was planned
  - run: {host: d1, command: [cat, /run/diary]}
