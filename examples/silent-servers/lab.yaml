title: Connections survive until a real server has certainly failed
observe: |
  The director loses its network, and the real servers return one after the other. Then it restarts twice while the agents hang. Watch:
  servers get weight 0 but stay in the table, and no connection breaks. A server that loses power is removed.
timeout: 120s
memory_mib: 512
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 20, every: 200ms, timeout: 1m, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - &whole
    within: 30s
    until:
      - address: {host: d1, address: 10.0.0.100}
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 1
            -A -t 10.0.0.100:80 -s mh -b mh-port
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
  - start: client/chat
  - within: 30s
    until:
      - run: {host: d1, command: [drover, list], output: '(?s)10.0.0.11:7 +Route +1 +10 .*10.0.0.12:7 +Route +1 +10 '}

  - name: lost
    separate: {from: d1, to: web1}
  - separate: {from: d1, to: web2}
  - until:
      - log: {process: d1/drover, since: lost, matches: 'echo: PANIC'}
  - join: {from: d1, to: web1}
  - until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 0
            -A -t 10.0.0.100:80 -s mh -b mh-fallback,mh-port
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 0
  - join: {from: d1, to: web2}
  - *whole

  - pause: web1/drover # both, because each agent would pass on the announcement of the other
  - pause: web2/drover
  - kill: d1/drover
  - name: restart
    start: d1/drover
  - until: # the director remembers the members, and uses them after a check
      - log: {process: d1/drover, since: restart, matches: 'echo: web1 is up'}
  - *whole

  - kill: d1/drover
  - run: {host: d1, command: [rm, data/members.json]} # as after an upgrade from 0.6
  - start: d1/drover
  - until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 0
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 0
            -A -t 10.0.0.100:80 -s mh -b mh-fallback,mh-port
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 0
  - resume: web1/drover
  - resume: web2/drover
  - *whole
  - name: back
    within: 60s
    until:
      - streams: {probe: client/chat, since: back, min_survived: 20}
  - expect:
      - streams: {probe: client/chat, max_broken: 0}

  - power_off: web2
  - until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -A -t 10.0.0.100:80 -s mh -b mh-port
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
