title: A floating address in front of HAProxy, with keepalived and with Drover
observe: |
  Two hosts run HAProxy and share one address, without real servers or IPVS services. keepalived has it first: when the two
  hosts cannot reach each other, both answer for it. Drover then takes over without losing a request. Watch: the same partition
  no longer gives two holders, stopping HAProxy moves the address, and stopping both leaves it in place. Finally keepalived
  gets it back.
timeout: 240s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
  - name: watcher # a host of its own, so that the replies do not update the client's ARP cache
    role: client
    addresses: [10.0.0.3]
    run:
      - {name: arp, probe: arp, address: 10.0.0.100, every: 50ms}
  - name: lb1
    role: director
    addresses: [10.0.0.5]
    run:
      - &app {name: app, probe: http, listen: "127.0.0.1:8080"}
      - &haproxy {name: haproxy, command: [haproxy, -db, -f, haproxy.cfg], ready: {tcp: "127.0.0.1:80"}}
      - {name: keepalived, command: [keepalived, -n, -P, -i, lb1, -f, keepalived.conf, -p, /run/k.pid, -r, /run/v.pid]}
      - {name: drover, command: [drover-director, --config, lb1.yaml, --data-dir, data], ready: {notify: true}}
  - name: lb2
    role: director
    addresses: [10.0.0.6]
    run:
      - *app
      - *haproxy
      - {name: keepalived, command: [keepalived, -n, -P, -i, lb2, -f, keepalived.conf, -p, /run/k.pid, -r, /run/v.pid]}
      - {name: drover, command: [drover-director, --config, lb2.yaml, --data-dir, data], ready: {notify: true}}
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}

scenario:
  # keepalived has the address. Drover already runs, but has no VIP yet.
  - within: 40s
    until: &on-lb1
      - address: {host: lb1, interface: eth0, address: 10.0.0.100}
      - address: {host: lb2, interface: eth0, address: 10.0.0.100, present: false}
  - name: keepalived-partition
    separate: {from: lb1, to: lb2}
  - within: 30s
    until:
      - address: {host: lb1, interface: eth0, address: 10.0.0.100}
      - address: {host: lb2, interface: eth0, address: 10.0.0.100}
      - answers: {probe: watcher/arp, by: [lb1, lb2], since: keepalived-partition}
  - join: {from: lb1, to: lb2}
  - within: 30s
    until: *on-lb1

  # From keepalived to Drover.
  - start: client/web
  - name: migration
    within: 40s
    until:
      - run: {host: lb1, command: [drover, promote, lb1], output: "default: lb1 is active"}
      - connections: {probe: client/web, since: migration, min_ok: 10}
  - run: {host: lb1, command: [test, "!", -e, /run/roles]} # role hooks wait for the specification
  - stop: lb2/keepalived
  - kill: lb1/keepalived # the address stays
  - within: 30s
    until:
      - run: {host: lb1, command: [drover, apply, -f, site.yaml]}
  - name: migrated
    within: 30s
    until:
      - run: {host: lb1, command: [ip, -o, address, show, to, 10.0.0.100], output: "valid_lft [0-9]+sec"}
      - run: {host: lb2, command: [drover, members], output: "lb1 +director .* alive"}
      - connections: {probe: client/web, since: migrated, min_ok: 10}
  - expect:
      - connections: {probe: client/web, since: migration, max_failed: 0}

  # Stopping HAProxy moves the address.
  - name: one-stopped
    stop: lb1/haproxy
  - within: 30s
    until: &on-lb2
      - address: {host: lb2, interface: eth0, address: 10.0.0.100}
      - address: {host: lb1, interface: eth0, address: 10.0.0.100, present: false}
  - until:
      - share: {probe: client/web, server: lb2, since: one-stopped, min: 50%}
  - expect:
      - connections: {probe: client/web, since: one-stopped, max_gap: 10s}

  # Stopping both leaves it in place.
  - name: both-stopped
    stop: lb2/haproxy
  - until:
      - log: {process: lb2/drover, since: both-stopped, matches: 'tracker haproxy fails \(connection refused'}
  - wait: 2500ms # longer than a director waits before it requests a group again
  - expect:
      - holders: {address: 10.0.0.100, since: both-stopped, hosts: [lb2]}
      - address: {host: lb2, interface: eth0, address: 10.0.0.100}
  - until: # critical
      - run: {host: lb2, command: [drover, status, --check], exit: 2, output: "tracker"}
  - start: lb1/haproxy
  - within: 30s
    until: *on-lb1
  - start: lb2/haproxy
  - within: 40s
    until:
      - run: {host: lb1, command: [drover, status, --check]}

  # The partition that gave keepalived two holders, and then one that also separates lb1 from the witness.
  - name: partition
    separate: {from: lb1, to: lb2}
  - wait: 4s # keepalived had two holders after that time
  - expect:
      - holders: {address: 10.0.0.100, since: partition, hosts: [lb1]}
  - separate: {from: lb1, to: witness}
  - within: 40s
    until: *on-lb2
  - join: {from: lb1, to: lb2}
  - join: {from: lb1, to: witness}
  - name: healed
    until:
      - connections: {probe: client/web, since: healed, min_ok: 10}
  - expect:
      - answers: {probe: watcher/arp, since: migration, max_several: 0}
  - until: # the role hooks have followed every move
      - run: {host: lb1, command: [xargs, -a, /run/roles], output: 'active standby active standby\s*$'}
      - run: {host: lb2, command: [xargs, -a, /run/roles], output: 'standby active standby active\s*$'}

  # Back to keepalived: the standby first.
  - stop: lb1/drover
  - name: back
    start: lb2/keepalived
  - stop: lb2/drover
  - start: lb1/keepalived
  - within: 40s
    until: *on-lb1
  - name: end
    until:
      - connections: {probe: client/web, since: end, min_ok: 10}
  - expect:
      - connections: {probe: client/web, since: back, max_gap: 20s}
