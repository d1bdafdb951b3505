title: A server without the anycast VIP forwards its probes to another director
observe: |
  web2 routes the probes of d1 to the router, which sends them to d2. If d2 balanced them, web1 would pass the check of web2.
timeout: 120s
memory_mib: 512
networks: [{name: lan, subnets: [10.0.0.0/24]}]
hosts:
  - name: router
    role: router
    addresses: [10.0.0.1]
    sysctls: {net.ipv4.conf.all.send_redirects: 0, net.ipv4.conf.eth0.send_redirects: 0}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run: [{name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}, start: manual}]
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run: [{name: drover, command: [drover-director, --config, other.yaml], ready: {notify: true}}]
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: "0.0.0.0:80"}
  - {name: web2, role: real-server, addresses: [10.0.0.12], gateways: [10.0.0.1], sysctls: {net.ipv4.ip_forward: 1}}

scenario:
  - run: {host: router, command: [ip, route, add, 198.51.100.10, via, 10.0.0.6]}
  - start: d1/drover
  - within: 30s
    until:
      - run: {host: d1, command: [drover, checks], output: '10.0.0.11.* up(.|\n)*10.0.0.12.* down'}
