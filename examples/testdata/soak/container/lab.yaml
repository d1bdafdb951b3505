title: A service in a container, behind a tunnel
observe: |
  The real server forwards a published port to a container. An upload works without ICMP, and survives the loss of the only director,
  because the agent knows its connection. The stopped agent waits for it. This lab needs a kernel with iptables.
timeout: 300s
networks:
  - {name: outside, subnets: [192.0.2.0/24]}
  - {name: front, subnets: [10.0.0.0/24]}
  - {name: rack, subnets: [10.0.1.0/24]}
  - {name: docker, subnets: [172.17.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2]
    gateways: [192.0.2.1]
    run:
      - name: upload
        command: [drover, lab, probe, upload, --hold, --every, 200ms, --timeout, 60s, --target, "10.0.0.100:7"]
        start: manual
        ready: {output: uploading}
  - {name: router, role: router, addresses: [192.0.2.1, 10.0.0.1, 10.0.1.1]}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.1.11, 172.17.0.1]
    gateways: [10.0.1.1]
    sysctls: {net.ipv4.ip_forward: 1}
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: native, probe: echo, listen: "0.0.0.0:7"}
  - name: app
    role: real-server
    addresses: [172.17.0.2]
    gateways: [172.17.0.1]
    run:
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
scenario:
  - run: {host: router, command: [ip, rule, add, to, 192.0.2.2, ipproto, icmp, blackhole]}
  - within: 60s
    until:
      - run: &serving {host: d1, command: [drover, list], output: 'Tunnel +1 '}
  - run: {host: web1, command: [iptables-legacy, -A, INPUT, -p, "4", -j, DROP]}
  - within: 30s
    until:
      - run: {host: d1, command: [sh, -c, "drover explain web1; true"], output: "the tunnel does not work: 10.0.1.11 responds"}
      - run: {host: web1, command: [drover, doctor], exit: 1, output: "firewall-tunnel: the firewall drops ipip packets from the director 10.0.0.5"}
  - run: {host: web1, command: [sh, -c, "drover doctor | sed -n 's/^firewall.*Fix: //p' | sh -e"]}
  - within: 60s
    until:
      - run: *serving
  # The service moves into the container.
  - stop: web1/native
  - within: 30s
    until:
      - log: {process: web1/drover, matches: a service of this host is down}
  - run:
      host: web1
      command: [sh, -c, "iptables-legacy -t nat -A PREROUTING -m addrtype --dst-type LOCAL -p tcp --dport 7 -j DNAT --to 172.17.0.2"]
  - within: 60s
    until:
      - log: {process: web1/drover, matches: a service of this host is up}
      - run: *serving
  - start: client/upload

  - power_off: d1
  - name: reborn
    power_on: d1
  - within: 60s
    until:
      - log: {process: d1/drover, since: reborn, matches: connections recovered from the real servers}

  - run: {host: web1, command: [sh, -c, 'for p in $(pgrep -x drover-realserv); do [ /proc/$p/ns/net -ef /proc/self/ns/net ] && kill $p; done']}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, explain, web1], output: no other server is available}
  - expect:
      - log: {process: web1/drover, lacks: msg=drained}
  - reload: client/upload
  - within: 90s
    until:
      - alive: {process: client/upload, running: false, exit: 0}
      - log: {process: web1/drover, matches: msg=drained}
