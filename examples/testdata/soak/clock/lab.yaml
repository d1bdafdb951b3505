title: The clock is set while a real server drains
observe: |
  NTP corrects a clock that is off by an hour. Neither that nor a restart of the director changes the remaining time of a
  drain.
timeout: 200s
memory_mib: 512
networks: [{name: lan, subnets: [10.0.0.0/24]}]
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: sender, command: [bash, -c, "exec 3<>/dev/udp/10.0.0.100/514; while sleep 0.2; do echo line >&3; done"], start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: log1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: udp, probe: udp-echo, listen: "10.0.0.100:514"}
scenario:
  - start: client/sender
  - within: 10s
    until:
      - run: {host: d1, command: [drover, ipvsadm, -Lnc], output: '10\.0\.0\.2:\d+ +10\.0\.0\.100:514 +10\.0\.0\.11:514'}
  - apply: {host: d1, from: drained.yaml, to: director.yaml}
  - within: 10s
    until: &draining
      - run: {host: d1, command: [drover, status], output: 'draining +\d+m?\d*s .*is draining \(1 recent UDP flow, (1[01]\d\d|[89]\d\d) s left'}
  - run: {host: d1, command: [date, -s, +1 hour]}
  - {within: 10s, until: *draining}
  - run: {host: d1, command: [date, -s, -3 hours]}
  - {within: 10s, until: *draining}
  - kill: d1/drover
  - run: {host: d1, command: [date, -s, +5 hours]}
  - start: d1/drover
  - {within: 10s, until: *draining}
