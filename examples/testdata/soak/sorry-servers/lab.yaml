title: A sorry server that could not serve
observe: |
  The sorry server lacks the VIPs, and later its program stops. The status and the doctor report both before a client needs it, even if it
  forwards the packets for the VIPs back to the director.
timeout: 240s
networks:
  - {name: lan, subnets: [10.0.0.0/24, "fd00::/64"]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 100ms, timeout: 2s, start: manual}
  - name: director
    role: director
    addresses: [10.0.0.5, "fd00::5"]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11, "fd00::11"]
    run:
      - {name: drover, command: [drover-realserver, --config, agent.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: "[::]:80"}
  - name: sorry
    role: real-server
    addresses: [10.0.0.99, "fd00::99"]
    sysctls: {net.ipv4.ip_forward: 1, net.ipv6.conf.all.forwarding: 1}
    run:
      - {name: drover, command: [drover-realserver, --config, agent.yaml], ready: {notify: true}, start: manual}
      - *http
scenario:
  - within: 40s
    until: &missing
      - run: {host: director, command: [drover, status, --check], exit: 1, output: "a sorry server could not serve"}
      - run: {host: director, command: [drover, status], output: "10.0.0.99 of web could not"}
      - run: {host: director, command: [drover, status], output: "fd00::99 of web6 (could not|cannot be verified)"}
      - run: {host: director, command: [drover, status], output: "10.0.0.99 of dns (could not|cannot be verified)"}
      - run: {host: director, command: [drover, doctor], exit: 1, output: 'sorry-server: .* of web .* Fix on 10.0.0.99: .*vips: \[10.0.0.100\]'}

  - start: sorry/drover
  - within: 40s
    until: &healthy
      - run: {host: director, command: [drover, status, --check]}
      - run: {host: director, command: [sh, -c, "drover doctor | grep -v ^clock"], exit: 1}

  - stop: sorry/http
  - within: 40s
    until:
      - run: {host: director, command: [drover, status, --check], exit: 1, output: "it resets the connections"}
  - start: sorry/http
  - within: 40s
    until: *healthy

  - stop: sorry/drover
  - run: {host: sorry, command: [sh, -c, "sysctl -w net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0; ip address flush dev lo scope global"]}
  - within: 40s
    until: *missing
  - start: sorry/drover
  - within: 40s
    until: *healthy

  # A sorry server without a problem does serve.
  - stop: web1/http
  - start: client/web
  - name: sorry
    within: 40s
    until:
      - connections: {probe: client/web, since: sorry, min_ok: 3}
