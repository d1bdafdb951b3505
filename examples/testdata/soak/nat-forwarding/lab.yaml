title: NAT only forwards for its servers
observe: |
  A new director serves NAT in both families without becoming a router. One with the stored state of an earlier release stays a gateway,
  with a notice, until its file states a choice. No stop turns forwarding off.
timeout: 240s
networks:
  - {name: outside, subnets: [192.0.2.0/24, "2001:db8::/64"]}
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [192.0.2.2, "2001:db8::2"]
    gateways: [192.0.2.5]
    run:
      - {name: web, probe: connect, target: "192.0.2.100:80", every: 200ms, timeout: 2s}
      - {name: web6, probe: connect, target: "[2001:db8::100]:80", every: 200ms, timeout: 2s}
      - {name: past, probe: connect, target: "10.0.0.11:80", every: 200ms, timeout: 1s}
  - name: director
    role: director
    addresses: [192.0.2.5, "2001:db8::5", 10.0.0.5, "fd00::5"]
    sysctls: {net.ipv4.ip_forward: 0, net.ipv6.conf.eth0.accept_ra: 1}
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    gateways: [10.0.0.1, "fd00::5"]
    run:
      - {name: http, probe: http, listen: "10.0.0.11:80"}
      - {name: http6, probe: http, listen: "[fd00::11]:80"}
scenario:
  - name: begun
    within: 30s
    until:
      - connections: {probe: client/web, since: begun, min_ok: 10}
  - expect:
      - connections: {probe: client/past, since: begun, max_ok: 0}
      - run: {host: director, command: [sh, -c, "drover doctor | grep forward"], exit: 1}

  # An older kernel rejects IPv6 with commands, after which the same change is accepted.
  - run:
      host: director
      command:
        - sh
        - -ec
        - |
          drover save | sed '/^services:/a\  - {name: web6, address: "2001:db8::100", port: 80, forwarding: masquerade, real_servers: ["fd00::11"]}' >/run/next.yaml
          if [ ! -e /proc/sys/net/ipv6/conf/all/force_forwarding ]; then
            drover apply -f /run/next.yaml 2>/run/refusal && exit 1
            grep 'eth0.accept_ra=2 .*all.forwarding=1' /run/refusal
            sed -n 's/.*run \(sysctl .*\), and add.*/\1/p' /run/refusal | sh -e
          fi
          drover apply -f /run/next.yaml
  - name: ipv6
    within: 30s
    until:
      - connections: {probe: client/web6, since: ipv6, min_ok: 3}
  - stop: director/drover
  - expect:
      - run: {host: director, command: [sysctl, -n, net.ipv4.ip_forward, net.ipv4.conf.eth1.forwarding], output: "^0\\s+1\\s*$"}

  - run: {host: director, command: [rm, /var/lib/drover/forwarding.json]}
  - start: director/drover
  - name: upgraded
    within: 30s
    until:
      - connections: {probe: client/past, since: upgraded, min_ok: 3}
      - run: {host: director, command: [drover, status], output: "forwards packets between all its networks"}
      - run: {host: director, command: [drover, status, --check]}
  - stop: director/drover
  - expect:
      - run: &forwards {host: director, command: [sysctl, -n, net.ipv4.ip_forward], output: "^1"}
  - run: {host: director, command: [sysctl, -w, net.ipv4.ip_forward=0]}
  - start: director/drover
  - within: 30s
    until:
      - run: *forwards

  - run: {host: director, command: [sed, -i, "s/interface: eth0,/& gateway: false,/", director.yaml]}
  - within: 30s
    until:
      - run: {host: director, command: [sh, -c, "drover status | grep 'between all'"], exit: 1}
  - run: {host: director, command: [sysctl, -w, net.ipv4.ip_forward=0]}
  - name: chosen
    within: 30s
    until:
      - connections: {probe: client/web, since: chosen, min_ok: 10}
  - expect:
      - run: {host: director, command: [sysctl, -n, net.ipv4.ip_forward], output: "^0"}
