title: The capabilities of the table of kernels
observe: |
  The daemons have only the capabilities that docs/where-it-runs.md lists. With them, the fence, a port list, checks, a tunnel, the
  handshakes and the ARP test work. A director without BPF still serves. On a kernel without the scheduler twos, only that service fails,
  and --check --strict and the doctor name it.
timeout: 300s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - {name: client, role: client, addresses: [10.0.0.2]}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [sh, limit.sh, "+bpf,+sys_resource", drover-director, --config, d1.yaml]}
  - name: plain
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [sh, limit.sh, -bpf, drover-director, --config, plain.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [sh, limit.sh, "+bpf,+sys_resource", drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
      - {name: other, probe: echo, listen: "0.0.0.0:9"}
scenario:
  - within: 120s # a guest with Linux 5.10 loads BPF programs slowly
    until:
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.100:9"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.101:7"]}
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.102:7"]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, status, -o, wide], output: '(?s)healthy.*lease enforced by the kernel'}
      - run: {host: d1, command: [tc, filter, show, dev, eth0, egress], output: drover_checks}
      - run: {host: web1, command: [tc, filter, show, dev, eth0, egress], output: drover_mss}
      - log: {process: web1/drover, matches: "ready.* silent=3 unproven=0"}
  - within: 60s
    until:
      - run: {host: client, command: [drover, lab, probe, upload, --timeout, 10s, --target, "10.0.0.101:7"]}
      - run: {host: d1, command: [drover, explain, tunnel], output: 'handshakes in the last minute: [1-9]'}
  - expect:
      - run: {host: d1, command: [drover-director, --check, --strict, --config, d1.yaml]}
      - run: {host: plain, command: [sh, twos.sh]}
