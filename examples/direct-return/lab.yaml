title: Three servers deliver more than the link of their distributor carries
observe: |
  A distributor routes TLS connections by their server name to three hosts with nginx. Its link sends at most 2 Mbit/s. For one name,
  it relays the replies, and three downloads share that link. For the other, its pool has "return: direct", and the servers reply to the
  client themselves. Watch: the rates that download.sh prints, and the last lines of "drover status".
timeout: 240s
memory_mib: 1024
services: ["10.0.0.100:443"]
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - {name: client, role: client, addresses: [10.0.0.2]}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml, --data-dir, data], ready: {notify: true}}
  - name: l1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: agent, command: [drover-realserver, --config, front.yaml], ready: {notify: true}}
      - {name: drover, command: [drover-distributor, --config, distributor.yaml], ready: {notify: true}}
  - &server
    name: s1
    role: real-server
    addresses: [10.0.0.21]
    run:
      - {name: agent, command: [drover-realserver, --config, server.yaml], ready: {notify: true}}
      - {name: nginx, command: [nginx, -p, ., -c, nginx.conf], ready: {tcp: "127.0.0.1:443"}, start: manual}
  - {<<: *server, name: s2, addresses: [10.0.0.22]}
  - {<<: *server, name: s3, addresses: [10.0.0.23]}

scenario:
  - run: {host: client, command: [openssl, req, -x509, -newkey, ec, -pkeyopt, "ec_paramgen_curve:P-256", -nodes, -subj, /CN=site, -days, "2", -keyout, ../site.key, -out, ../site.pem]}
  - run: {host: client, command: [truncate, --size, 4M, ../file]}
  - start: [s1/nginx, s2/nginx, s3/nginx]
  - run: {host: l1, command: [tc, qdisc, replace, dev, eth0, root, tbf, rate, 2mbit, burst, 16k, latency, 50ms]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, list], output: '10.0.0.11:443 +Route +1 '}

  # The arguments are the name, the bytes per download, and the lowest and highest total rate in kbit/s.
  - within: 60s
    run: {host: client, command: [sh, download.sh, relayed.example.com, "200000", "0", "2200"]}
  - within: 90s
    until: # connections are relayed until the agents have found each other
      - run: {host: client, command: [sh, download.sh, direct.example.com, "4000000", "5000", "1000000000"]}
  - run: {host: l1, command: [drover, status], output: 'direct: direct return for [1-9]\d* of \d+ connections'}
