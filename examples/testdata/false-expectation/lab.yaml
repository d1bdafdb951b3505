title: Expectations that are false
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: 10.0.0.11:80, every: 20ms, timeout: 200ms}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: daemon, command: [sh, -c, "echo started; exec sleep 600"], ready: {output: started}}
scenario:
  - wait: 500ms
  - name: cut
    cut: web1
  - wait: 500ms
  - expect:
      - connections: {probe: client/web, since: cut, max_gap: 10ms}
      - connections: {probe: client/web, since: cut, min_failed: 1}
      - address: {host: web1, address: 10.0.0.100}
