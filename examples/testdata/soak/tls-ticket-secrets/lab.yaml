title: Ticket keys are only known to the members of a pool, and stay in sync after a partition
observe: |
  There is a pool with haproxy and one with Apache. No file, log or response contains a key, except the file that the web
  server reads. Then keys are rotated every ten seconds while one member is partitioned from the cluster, and its sessions
  can still be resumed on all servers.
timeout: 5m
memory_mib: 1536
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [sh, -c, "exec drover-director --config d1.yaml --data-dir data --log-level debug 2> log"], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [sh, -c, "exec drover-director --config d2.yaml --data-dir data --log-level debug 2> log"], ready: {notify: true}}
  - name: h1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [sh, -c, "exec drover-realserver --config h1.yaml --log-level debug 2> log"], ready: {notify: true}}
      - {name: haproxy, command: [haproxy, -W, -f, haproxy.cfg], ready: {tcp: "127.0.0.1:443"}, start: manual}
  - name: h2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [sh, -c, "exec drover-realserver --config h2.yaml --log-level debug 2> log"], ready: {notify: true}}
      - {name: haproxy, command: [haproxy, -W, -f, haproxy.cfg], ready: {tcp: "127.0.0.1:443"}, start: manual}
  - name: h3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: drover, command: [sh, -c, "exec drover-realserver --config h3.yaml --log-level debug 2> log"], ready: {notify: true}}
      - {name: haproxy, command: [haproxy, -W, -f, haproxy.cfg], ready: {tcp: "127.0.0.1:443"}, start: manual}
  - name: a1
    role: real-server
    addresses: [10.0.0.21]
    run:
      - {name: drover, command: [sh, -c, "exec drover-realserver --config a1.yaml --log-level debug 2> log"], ready: {notify: true}}
      - {name: apache, command: [sh, -c, 'HOST=a1 FOLDER=$PWD exec apache2 -DFOREGROUND -f "$PWD/apache.conf"'], ready: {tcp: "127.0.0.1:443"}, start: manual}

scenario:
  - run: {host: client, command: [sh, -c, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -days 2 -keyout key -out cert && cat cert key > ../site.both"]}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, tickets, list], output: '(?s)a1 .*h1 .*h2 .*h3 '}
  - within: 60s
    start: [h1/haproxy, h2/haproxy, h3/haproxy, a1/apache]
  - within: 90s # a server that did not run yet is tried again after a while
    until:
      - run: {host: d1, command: [drover, tickets, list], output: '(?s)a1 .*has them.*h1 .*has them.*h2 .*has them.*h3 .*has them'}
      - run: {host: d1, command: [drover, list], output: '(?s)(10.0.0.1[123]:443 .*){3}10.0.0.21:443 '}
      - run: {host: d2, command: [drover, list], output: '(?s)(10.0.0.1[123]:443 .*){3}10.0.0.21:443 '}

  # Only the members of a pool have its key, in the configured file.
  - run: {host: h1, command: [sh, look.sh, take]}
  - run: {host: h1, command: [sh, look.sh, find], output: '\A/run/drover/tickets/haproxy\nlooked\n?\z'}
  - run: {host: h2, command: [sh, look.sh, find], output: '\A/run/drover/tickets/haproxy\nlooked\n?\z'}
  - run: {host: a1, command: [sh, look.sh, find], output: '\Alooked\n?\z'}
  - run: {host: d1, command: [sh, look.sh, find], output: '\Alooked\n?\z'}
  - run: {host: d2, command: [sh, look.sh, find], output: '\Alooked\n?\z'}

  # One member is partitioned from the cluster for several periods, and keeps serving.
  - run: {host: d1, command: [drover, apply, -f, often.yaml], output: "on 2 of 2"}
  - within: 40s
    until:
      - run: {host: d1, command: [drover, tickets, list], output: '(?s)proxies .* 10s +20s.*h1 .*has them.*h2 .*has them.*h3 .*has them'}
  - run: {host: h3, command: [sh, -ec, "ip rule add pref 10 table local; ip rule del pref 0; ip rule add pref 5 dport 7946 blackhole"]}
  - within: 30s
    until:
      - run: {host: d1, command: [drover, tickets, list], output: 'h3 .*the agent has failed'}
  - repeat:
      times: 4
      steps:
        - within: 60s
          run: {host: client, command: [drover, tickets, check, --header, X-Server, --count, "15", "10.0.0.100:443"], output: '(?s)1.2: 15 of 15 .*, 15 on.*1.3: 15 of 15 .*, 15 on'}
        - wait: 7s
