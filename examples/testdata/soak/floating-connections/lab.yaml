title: Clients that wait for a floating address notice that it has moved
observe: |
  Two clients connect and send nothing. Watch: their connections end after a promotion, a stop and a pause of the director, but not if the
  address only lapses. The lab's kernel cannot close the sockets of the server; the tests of internal/host/tcpsockets cover that.
timeout: 240s
networks:
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2, "fd00::2"]
    run:
      - &wait
        name: wait4
        command: [bash, -c, "exec 3<>/dev/tcp/10.0.0.100/7; echo connected; cat <&3; sleep 300"]
        start: manual
        ready: {output: connected}
      - {<<: *wait, name: wait6, command: [bash, -c, "exec 3<>/dev/tcp/fd00::100/7; echo connected; cat <&3; sleep 300"]}
  - &lb
    name: lb1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - {<<: *lb, name: lb2, addresses: [10.0.0.6, "fd00::6"]}
  - {<<: *lb, name: lb3, addresses: [10.0.0.7, "fd00::7"]}

scenario:
  - &promote
    within: 60s
    until:
      - run: {host: lb1, command: [drover, promote, lb1]}
      - address: {host: lb1, interface: eth0, address: "fd00::100"}
  - start: &clients [client/wait4, client/wait6]
  - run: {host: lb2, command: [drover, maintenance, "on"]}
  - run: {host: lb3, command: [drover, maintenance, "on"]}
  - pause: lb1/drover
  - within: 30s
    until:
      - address: {host: lb1, interface: eth0, address: 10.0.0.100, present: false}
  - resume: lb1/drover
  - *promote
  - wait: 5s # longer than a director prompts clients
  - run: {host: client, command: &count [sh, -c, "ss -Htn state established | wc -l"], output: '^2\s*$'}
  - run: {host: lb2, command: [drover, maintenance, "off"]}
  - run: {host: lb3, command: [drover, maintenance, "off"]}

  - within: 30s
    until:
      - run: {host: lb1, command: [drover, promote, lb2]}
  - &ended
    within: 30s
    until:
      - run: {host: client, command: *count, output: '^0\s*$'}
  - stop: *clients

  - *promote
  - start: *clients
  - stop: lb1/drover
  - *ended
  - stop: *clients
  - start: lb1/drover

  - *promote
  - start: *clients
  - pause: lb1/drover
  - within: 30s
    until:
      - address: {host: lb1, interface: eth0, address: 10.0.0.100, present: false}
      - run: {host: client, command: [timeout, "1", bash, -c, "</dev/tcp/10.0.0.100/7"]} # another host has the address
  - resume: lb1/drover
  - *ended
