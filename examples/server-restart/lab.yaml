title: A server that closes its port keeps its sessions
observe: |
  Like sshd, the server on app1 has a process for each session. Its listener stops. Watch: app1 gets weight 0, and its sessions survive
  that, a restart of the standby, a failover, and "systemctl restart" of its agent. At the end, the agent binds the VIP without a director.
timeout: 180s
memory_mib: 512
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: chat, probe: stream, target: "10.0.0.100:7", count: 4, every: 200ms, timeout: 30s, start: manual}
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
  - name: app1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - name: drover
        command: [drover-realserver, --config, app1.yaml, --data-dir, data]
        env: [DROVER_RESTART_SIGNAL=SIGINT] # as in its unit
        ready: {notify: true}
      - {name: echo, probe: echo, listen: "0.0.0.0:8"}
      - {name: server, command: [sh, -c, "socat TCP-LISTEN:7,fork TCP:127.0.0.1:8 & echo $! >listener; exec sleep 3600"]}
  - name: app2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, app2.yaml, --data-dir, data], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "0.0.0.0:8"}
      - {name: server, probe: echo, listen: "0.0.0.0:7"}

scenario:
  - within: 60s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, list], output: '(?s)10.0.0.11:7 +Route +1 .*10.0.0.12:7 +Route +1 '}
  - start: client/chat
  - until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:7 +Route +1 +2 '}
  - wait: 500ms # without checks, a listener only counts once the agent has seen it, and it looks every 100 ms

  - run: {host: app1, command: [sh, -c, "kill -KILL $(cat listener)"]}
  - stop: app2/echo
  - until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:7 +Route +0 +2 '}
      - run: {host: d1, command: [drover, explain, unchecked/app2], output: '(?s)is out.*moved into a container'}
  - restart: d2/drover
  - within: 30s
    until:
      - run: {host: d2, command: [drover, list], output: '10.0.0.11:7 +Route +0 +2 '}
  - power_off: d1
  - within: 30s
    until:
      - address: {host: d2, address: 10.0.0.100}

  - run: {host: app1, command: [sh, -c, "kill -INT $(cat /run/drover/realserver.undrained)"]}
  - until:
      - alive: {process: app1/drover, exit: 0}
  - start: app1/drover
  - name: restarted
    within: 30s
    until:
      - run: {host: d2, command: [drover, list], output: '(?s)10.0.0.11:7 +Route +0 +2 .*10.0.0.11:8 +Route +1 '}
      - streams: {probe: client/chat, since: restarted, min_survived: 4}
  - expect:
      - streams: {probe: client/chat, max_broken: 0}

  - stop: [client/chat, app1/drover]
  - power_off: d2
  - power_off: app2
  - expect:
      - address: {host: app1, address: 10.0.0.100, present: false}
  - start: app1/drover
  - expect:
      - address: {host: app1, address: 10.0.0.100}
