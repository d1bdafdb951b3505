title: drover init with a separate heartbeat network
observe: |
  The directors' addresses are in another network than the VIP. drover init puts the VIP on the interface of the clients, who then follow a
  failover. When a standby's file names the heartbeat interface, the status of the active director and the standby's doctor report it.
timeout: 180s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
  - {name: heartbeat, subnets: [192.168.9.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 1s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5, 192.168.9.5]
    run:
      - {name: drover, command: [drover-director, --config, /tmp/heartbeat/192.168.9.5/director.yaml, --data-dir, data], ready: {notify: true}, start: manual}
  - name: d2
    role: director
    addresses: [10.0.0.6, 192.168.9.6]
    run:
      - {name: drover, command: [drover-director, --config, /tmp/heartbeat/192.168.9.6/director.yaml, --data-dir, data], ready: {notify: true}, start: manual}
  - name: web1
    role: real-server
    addresses: [10.0.0.11, 192.168.9.11]
    run:
      - {name: drover, command: [drover-realserver, --config, /tmp/heartbeat/192.168.9.11/realserver.yaml], ready: {notify: true}, start: manual}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
scenario:
  - run:
      host: d1
      command: [drover, init, --vip, 10.0.0.100, --directors, "d1=192.168.9.5,d2=192.168.9.6", --servers, 192.168.9.11, /tmp/heartbeat]
      output: "interface for the virtual IPs: eth0"
  - start: web1/drover
  - start: d1/drover
  - start: d2/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, promote, d1]}
      - run: {host: d1, command: [drover, apply, -f, /tmp/heartbeat/192.168.9.5/site.yaml]}
  - start: client/web
  - name: begun
    within: 30s
    until:
      - connections: {probe: client/web, since: begun, min_ok: 3}
  - name: failover
    run: {host: d1, command: [drover, promote, d2]}
  - within: 30s
    until:
      - connections: {probe: client/web, since: failover, min_ok: 30}
      - run: &healthy {host: d2, command: [drover, status, --check]}
  - expect:
      - connections: {probe: client/web, since: failover, max_gap: 3s}

  - stop: d1/drover
  - run: {host: d1, command: [sed, -i, s/eth0/eth1/, /tmp/heartbeat/192.168.9.5/director.yaml]}
  - start: d1/drover
  - within: 60s
    until:
      - run: {host: d1, command: [drover, doctor], exit: 1, output: "vip-subnet: .* for eth1, but its subnet 10.0.0.0/24 is on eth0"}
      - run: {host: d2, command: [drover, status, --check], exit: 1, output: "d1 has the wrong interface for a VIP"}
  - run: {host: d1, command: [sed, -i, s/eth1/eth0/, /tmp/heartbeat/192.168.9.5/director.yaml]}
  - stop: d1/drover
  - start: d1/drover
  - within: 60s
    until:
      - run: *healthy
