title: One director, one VIP, three real servers
observe: |
  A client behind a router requests a page from the virtual IP (VIP) 10.0.0.100 fifty times per second. Watch: the three servers
  share the load and see the client's own address, and only the director answers ARP requests for the VIP. When the cable of web2 is
  cut, its health check fails, the others serve all requests, and "drover explain" shows the reason; web2 returns on its own. The
  director's process is killed and started again without losing a connection. When all daemons have stopped, the kernels are as
  before.
timeout: 90s

networks:
  - {name: outside, subnets: [198.51.100.0/24]}
  - {name: lan, subnets: [10.0.0.0/24]}

hosts:
  - name: client
    role: client
    addresses: [198.51.100.2]
    gateways: [198.51.100.1]
    run:
      - {name: web, probe: connect, target: 10.0.0.100:80, every: 20ms, timeout: 3s}
  - name: router
    role: router
    addresses: [198.51.100.1, 10.0.0.1]
    run:
      - {name: arp, probe: arp, address: 10.0.0.100, every: 100ms, start: manual}
  - name: director
    role: director
    addresses: [10.0.0.5]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11]
    gateways: [10.0.0.1]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}
  - {<<: *web, name: web3, addresses: [10.0.0.13]}

scenario:
  - start: router/arp
  - until:
      - run: {host: director, command: [drover, status], output: '3 of 3 real servers in; healthy'}
  - run: {host: director, command: [drover, status], output: '10\.0\.0\.100 +\S+ +eth0 +held '}
  - run: {host: director, command: [drover, list], output: "TCP  10.0.0.100:80 rr"}
  - run: {host: web1, command: [drover, status], output: 'real server: 1 of 1 VIP ready; healthy'}
  - name: calm
    wait: 3s
  - within: 20s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 60}
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0, client: 198.51.100.2}
      - share: {probe: client/web, since: calm, server: web1, min: 28%, max: 39%}
      - share: {probe: client/web, since: calm, server: web2, min: 28%, max: 39%}
      - share: {probe: client/web, since: calm, server: web3, min: 28%, max: 39%}
      - answers: {probe: router/arp, by: [director], since: calm}

  # A real server fails. The director gives it weight 0, and the other two serve all requests.
  - name: dead
    cut: web2
  - within: 20s
    until:
      - table:
          host: director
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - run: {host: director, command: [drover, explain, web2], output: 'down'}
  - name: without
    wait: 2s
  - expect:
      - connections: {probe: client/web, since: without, max_failed: 0, max_gap: 2s}
      - share: {probe: client/web, since: without, server: web2, max: 0%}

  # It returns.
  - name: back
    restore: web2
  - within: 20s
    until:
      - share: {probe: client/web, since: back, server: web2, min: 10%, max: 50%}
  - name: again
    wait: 2s
  - expect:
      - connections: {probe: client/web, since: again, max_failed: 0, max_gap: 2s}

  # The director's process is killed and started again: the kernel keeps forwarding.
  - name: killed
    kill: director/drover
  - wait: 1s
  - start: director/drover
  - wait: 1s
  - expect:
      - connections: {probe: client/web, since: killed, max_failed: 0, max_gap: 2s}
      - answers: {probe: router/arp, by: [director], since: killed}

  # All changes to the hosts are undone.
  - run: {host: director, command: [drover, list, --stats]}
  - stop: client/web
  - stop: director/drover
  - stop: [web1/drover, web2/drover, web3/drover]
  - expect:
      - address: {host: director, address: 10.0.0.100, present: false}
      - address: {host: web1, address: 10.0.0.100, present: false}
      - run: {host: director, command: [drover, list], output: '\A[^\n]*\n[^\n]*\n[^\n]*\z'}
