title: Changes of forwarding, tunnels and ports that break no connection
observe: |
  A pool moves from direct routing to GUE, to GRE and back, and a listed server from direct routing to NAT, to another port and back.
  Connections from every stage stay open, also while directors and an agent fail. A server that cannot use a new path stays on the old
  one, and "drover apply" and "drover status" report it. The old paths disappear after their last connections.
timeout: 300s
memory_mib: 768
services: ["[fd00::101]:80"]
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8::/64"]}
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2, "2001:db8::2"]
    gateways: [192.0.2.1, "2001:db8::1"]
    run:
      - &web4 {name: direct4, probe: stream, target: "10.0.0.101:7", count: 4, every: 300ms, timeout: 15s, start: manual}
      - &web6 {<<: *web4, name: direct6, target: "[fd00::101]:7"}
      - &app {<<: *web4, name: app-direct, target: "10.0.0.102:7"}
      - {<<: *web4, name: gue4}
      - {<<: *web6, name: gue6}
      - {<<: *web4, name: last4}
      - {<<: *web6, name: last6}
      - {<<: *app, name: app-8007}
      - {<<: *app, name: app-9007}
  - {name: router, role: router, addresses: [192.0.2.1, "2001:db8::1", 10.0.0.1, "fd00::1"]}
  - &director
    name: d1
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}
  - <<: *director
    name: d2
    addresses: [10.0.0.6, "fd00::6"]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    gateways: [10.0.0.1, "fd00::1"]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
  - <<: *web
    name: web2
    addresses: [10.0.0.12, "fd00::12"]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "[::]:7"}
      - {name: squatter, probe: udp-echo, listen: "[::]:6080"} # occupies the port of GUE
  - name: app
    role: real-server
    addresses: [10.0.0.21]
    gateways: [10.0.0.1]
    sysctls: {net.ipv4.conf.all.accept_redirects: 0, net.ipv4.conf.eth0.accept_redirects: 0}
    run:
      - {name: drover, command: [drover-realserver, --config, app.yaml], ready: {notify: true}}
      - {name: echo, probe: echo, listen: "0.0.0.0:7"}
      - {name: echo-8007, probe: echo, listen: "0.0.0.0:8007"}
      - {name: echo-9007, probe: echo, listen: "0.0.0.0:9007", start: manual}
scenario:
  # If the directors have a firewall, it must accept the replies to their checks through tunnels.
  - run: &accept
      host: d1
      command: [sh, -c, "iptables-legacy -I INPUT -s 10.0.0.101 -j ACCEPT; ip6tables-legacy -I INPUT -s fd00::101 -j ACCEPT;
        ip6tables-legacy -t mangle -F; true"]
  - run: {<<: *accept, host: d2}
  # For NAT, replies from the server's own address pass through the active director.
  - run: {host: app, command: [sh, -ec, "ip rule add from 10.0.0.21 to 192.0.2.0/24 table 1; ip route add default via 10.0.0.254 table 1"]}
  - within: 30s
    until:
      - run: {host: d1, command: [sh, change.sh, "forwarding: direct", "forwarding: direct"]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - run: {host: d1, command: [drover, list], output: '(?s)(Route +1 .*){5}'}
      - run: {host: d2, command: [drover, list], output: '(?s)(Route +1 .*){5}'}
  - start: [client/direct4, client/direct6, client/app-direct]
  - until:
      - run: {host: d2, command: &open [sh, -c, "drover list -c | grep ESTABLISHED | grep -c -e 192.0.2.2: -e 2001:db8::2"], output: '^12\b'}

  # web2 cannot open the port of GUE, and keeps serving by direct routing, also after a failover to a director that has rebooted.
  - run:
      host: d2
      command: [sh, change.sh, "forwarding: tunnel, tunnel: {type: gue, port: 6080}", "forwarding: masquerade, port: 8007"]
      output: 'warning: service "web4": real server web. .*still uses direct routing'
  - within: 30s
    until: &held
      - run: {host: d1, command: &table [drover, list], output: &mixed '(?s)11:7 +Tunnel +1 .*12:7 +Route +1 .*21:8007 +Masq +1 .*11\]:0 +Tunnel +1 .*12\]:0 +Route +1 '}
      - run: {host: d2, command: *table, output: *mixed}
      - run: {host: d1, command: [drover, status, -o, json], output: 'web2 still uses direct routing, because gue tunnel on port 6080 does not work'}
      - run: &cause {host: d1, command: [drover, status, --check], exit: 1, output: '2 services still on the old path.* web2 .*failed to open UDP port 6080'}
      - run: {<<: *cause, host: d2}
  - start: [client/gue4, client/gue6, client/app-8007]
  # No agent can recover a NAT connection, so both directors must have it: on a busy machine, either may be active by now.
  - within: 30s
    until:
      - run: {host: d1, command: *open, output: '^24\b'}
      - run: {host: d2, command: *open, output: '^24\b'}
      - run: {host: d1, command: [drover, promote, d1]}
  - name: restarts
    power_off: d2
  - power_on: d2
  - run: {<<: *accept, host: d2} # the reboot has removed the rule
  - within: 60s
    until: *held
  - within: 30s
    until:
      - run: {host: d2, command: *open, output: '^24\b'}
  - kill: d1/drover
  - within: 30s
    until:
      - address: {host: d2, interface: eth0, address: 10.0.0.101, present: true}
  - start: d1/drover
  - within: 30s
    until: *held
  - expect:
      - log: {process: web1/drover, since: restarts, lacks: 'drover-t\w+ removed'}
  - stop: web2/squatter
  - within: 30s
    until:
      - run: {host: d1, command: *table, output: '(?s)(Tunnel +1 .*){4}'}
      - run: {host: d2, command: *table, output: '(?s)(Tunnel +1 .*){4}'}

  # Nothing listens on the new port at first.
  - run:
      host: d1
      command: [sh, change.sh, "forwarding: tunnel, tunnel: gre", "forwarding: masquerade, port: 9007"]
      output: 'still uses masquerading to port 8007, because masquerading to port 9007 does not work'
  - start: app/echo-9007
  - within: 30s
    until:
      - run: {host: d1, command: *table, output: &ports '(?s)21:8007 +Masq +0 .*21:9007 +Masq +1 '}
      - run: {host: d2, command: *table, output: *ports}
      - run: {host: web1, command: [sh, -c, "ip fou show | grep gue"], exit: 1}
      - run: {host: web2, command: [sh, -c, "ip fou show | grep gue"], exit: 1}
  - start: client/app-9007
  - until:
      - run: {host: d1, command: *open, output: '^28\b'}

  # Earlier connections still need GRE, the old ports and IP forwarding, also after restarts.
  - run: {host: d1, command: [sh, change.sh, "forwarding: direct", "forwarding: direct"]}
  - within: 30s
    until: &direct
      - run: {host: d1, command: *table, output: '(?s)(Route +1 .*){5}'}
      - run: {host: d2, command: *table, output: '(?s)(Route +1 .*){5}'}
  - name: joint-restart
    kill: [web1/drover, d2/drover]
  - start: [web1/drover, d2/drover]
  - within: 30s
    until: *direct
  - within: 60s # two of three voters have restarted, so there may be no active director yet
    until:
      - run: {host: client, command: [timeout, "2", bash, -ec, "</dev/tcp/10.0.0.101/7; </dev/tcp/fd00::101/7"]}
  - start: [client/last4, client/last6]
  - wait: 16s # a connection that hangs reaches its timeout
  - expect:
      - log: {process: web1/drover, since: joint-restart, lacks: 'drover-t\w+ removed'}
      - streams: {probe: client/direct4, min_survived: 4, max_broken: 0}
      - streams: {probe: client/direct6, min_survived: 4, max_broken: 0}
      - streams: {probe: client/gue4, min_survived: 4, max_broken: 0}
      - streams: {probe: client/gue6, min_survived: 4, max_broken: 0}
      - streams: {probe: client/last4, min_survived: 4, max_broken: 0}
      - streams: {probe: client/last6, min_survived: 4, max_broken: 0}
      - streams: {probe: client/app-direct, min_survived: 4, max_broken: 0}
      - streams: {probe: client/app-8007, min_survived: 4, max_broken: 0}
      - streams: {probe: client/app-9007, min_survived: 4, max_broken: 0}

  - stop: [client/direct4, client/direct6, client/gue4, client/gue6, client/last4, client/last6]
  - stop: [client/app-direct, client/app-8007, client/app-9007]
  - within: 90s
    until:
      - run: {host: web1, command: [sh, -c, "ip link | grep drover-t"], exit: 1}
      - run: {host: d1, command: &nat [sh, -c, "drover list | grep Masq"], exit: 1}
      - run: {host: d2, command: *nat, exit: 1}
