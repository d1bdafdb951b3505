title: The director's process is killed repeatedly
observe: |
  It is killed with -9 at twenty arbitrary moments, and started again each time: no connection is lost and no stream breaks,
  because the kernel keeps forwarding and the director adopts its state. Then it is killed and not restarted: the kernel
  itself removes the VIP from the interface when its lifetime has expired, which is 2 s at that point, so that another
  director could take over. A frozen director (SIGSTOP) loses the VIP in the same way, and adds it again when it continues.
timeout: 150s
seed: 7
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: 10.0.0.100:80, every: 20ms, timeout: 3s}
      - {name: chat, probe: stream, target: 10.0.0.100:7, count: 20, every: 100ms, timeout: 20s}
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
      - {name: echo, probe: echo, listen: 0.0.0.0:7}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
scenario:
  - name: begin
    wait: 1s
  - repeat:
      times: 20
      steps:
        - {wait: 0ms, wait_up_to: 400ms}
        - kill: director/drover
        - start: director/drover
  - until:
      - connections: {probe: client/web, since: begin, min_ok: 100}
  - expect:
      - connections: {probe: client/web, since: begin, max_failed: 0}
      - streams: {probe: client/chat, since: begin, min_survived: 20, max_broken: 0}
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:7 -s rr
            -a -t 10.0.0.100:7 -r 10.0.0.11:7 -g -w 1
            -a -t 10.0.0.100:7 -r 10.0.0.12:7 -g -w 1
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
  - apply: {host: director, from: brief.yaml, to: director.yaml}
  - until:
      - run: {host: director, command: [ip, -o, address, show, dev, eth0], output: '10\.0\.0\.100/32 .* valid_lft [12]sec'}
  - name: dead
    kill: director/drover
  - within: 4s
    until:
      - address: {host: director, address: 10.0.0.100, present: false}
  - run: {host: director, command: [drover, status, --check], exit: 3}
  - start: director/drover
  - within: 4s
    until:
      - address: {host: director, interface: eth0, address: 10.0.0.100}
  - name: frozen
    pause: director/drover
  - within: 4s
    until:
      - address: {host: director, address: 10.0.0.100, present: false}
  - resume: director/drover
  - within: 4s
    until:
      - address: {host: director, interface: eth0, address: 10.0.0.100}
  - name: after
    until:
      - connections: {probe: client/web, since: after, min_ok: 20}
      - run: {host: director, command: [drover, status, --check]}
  - expect:
      - streams: {probe: client/chat, min_survived: 20, max_broken: 0}
