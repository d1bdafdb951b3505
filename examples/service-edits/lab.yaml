title: Services are edited as with ipvsadm, for all directors at once
observe: |
  Two directors have the same specification. Commands with the options of ipvsadm add, edit, drain and delete services and
  real servers, at either director. Watch: the comments in the file stay, both kernels are updated, an edit of an old version
  is rejected, and a saved specification is restored.
timeout: 150s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 50ms, timeout: 5s, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, d1.yaml, --data-dir, data], ready: {notify: true}}
  - name: d2
    role: director
    addresses: [10.0.0.6]
    run:
      - {name: drover, command: [drover-director, --config, d2.yaml, --data-dir, data], ready: {notify: true}}
  - name: witness
    role: real-server
    addresses: [10.0.0.7]
    run:
      - {name: drover, command: [drover-realserver, --config, witness.yaml], ready: {notify: true}}
  - &web
    name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, realserver.yaml], ready: {notify: true}}
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - {<<: *web, name: web2, addresses: [10.0.0.12]}

scenario:
  - within: 40s
    until:
      - run: {host: d1, command: [drover, apply, -f, site.yaml], output: "on 2 of 2 directors: d1, d2|unchanged"}
  - start: client/web
  - name: calm
    within: 30s
    until:
      - connections: {probe: client/web, since: calm, min_ok: 20}
      # The services are replicated: the director knows the effect of its file.
      - run: {host: d1, command: [drover, plan, -f, d1.yaml], output: '\A# nothing to do$'}

  # A second real server, through the other director. First a dry run.
  - run: {host: d2, command: [drover, server, add, -t, "10.0.0.100:80", -r, "10.0.0.12:80", -g, -w, "2", --dry-run], output: 'ignores the weights.*\n-a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 2\n'}
  - run: {host: d2, command: [drover, server, add, -t, "10.0.0.100:80", -r, "10.0.0.12:80", -w, "2", --name, web2], output: "on 2 of 2 directors: d1, d2"}
  - run: {host: d1, command: [drover, server, edit, web/web2, -w, "1"], output: "on 2 of 2"}
  - until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
      - table:
          host: d2
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
  # IPVS sends a recently used port to its previous server, so shares are measured with unused ports.
  - run: {host: client, command: [sh, -c, echo 10000 29999 >/proc/sys/net/ipv4/ip_local_port_range]}
  - name: shared
    within: 30s
    until:
      - connections: {probe: client/web, since: shared, min_ok: 40}
  - expect:
      - share: {probe: client/web, server: web2, since: shared, min: 40%, max: 60%}

  # Errors are reported, and change nothing.
  - run: {host: d2, command: [drover, server, edit, web/web9, -w, "1"], exit: 1, output: 'no real server "?web9'}
  - run: {host: d2, command: [drover, service, edit, web, -s, fastest], exit: 2, output: "fastest"}
  - run: {host: d2, command: [drover, service, add, -t, "10.0.0.100:80"], exit: 1, output: "10.0.0.100:80"}
  - run: {host: d2, command: [drover, service, edit, web, -s, wlc, --if-version, "1.1"], exit: 4, output: "version"}

  # One more service, with names for it and the others.
  - run: {host: d1, command: [drover, service, add, -u, "10.0.0.100:53", -s, wrr, -p, "120", dns], output: "on 2 of 2"}
  - run: {host: d2, command: [drover, service, list, -o, name], output: '(?s)web\n.*dns'}
  - run: {host: d2, command: [drover, service, show, dns], output: "persist"}
  - run: {host: d1, command: [drover, save], output: '(?s)# The shop.s virtual IP.*# pages.*dns'}
  - run: {host: d1, command: [sh, -c, "drover save > /tmp/saved.yaml && drover service delete dns"], output: "on 2 of 2"}
  - until:
      - run: {host: d2, command: [drover, list], output: '\A([^\n]*\n){5}[^\n]*\z'}
  - run: {host: d1, command: [drover, restore, /tmp/saved.yaml, --dry-run], output: '\A-A -u 10.0.0.100:53 -s wrr -p 120\n'}
  - run: {host: d1, command: [drover, apply, -f, /tmp/saved.yaml, --dry-run], output: "note: the services web, dns share 10.0.0.100"}
  - run: {host: d1, command: [drover, restore, /tmp/saved.yaml], output: "on 2 of 2"}
  - until:
      - run: {host: d2, command: [ipvsadm, -Ln], output: "UDP  10.0.0.100:53 wrr persistent 120"}
      - run: {host: d1, command: [drover, diff], output: "nothing"}

  # A real server is drained without interrupting service.
  - name: drained
    within: 30s
    run: {host: d2, command: [drover, server, drain, web/web2, --wait, 20s], output: "web/web2 is drained"}
  - run: {host: d1, command: [drover, explain, web/web2], output: "drover server undrain web web2"}
  - run: {host: d1, command: [drover, server, undrain, web/web2], output: "on 2 of 2"}

  # Each of these was a single change, for which the director uses moby/ipvs: a metric counts them.
  - run:
      host: d1
      command: [bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/9180; printf "GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n" >&3; grep ordinary_write <&3']
      output: 'drover_director_ipvs_ordinary_write_messages_total [1-9]'

  # Counters and timeouts, on both directors.
  - run: {host: d1, command: [drover, timeouts, "600", "60", "30"], output: "d2"}
  - run: {host: d2, command: [ipvsadm, -L, --timeout], output: "600 60 30"}
  - run: {host: d2, command: [drover, zero, dns]}
  - run: {host: d1, command: [drover, history], output: "(?s)server undrain.*restore.*service delete dns.*server add"}
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0}

  # The latest change keeps its version when another director becomes active.
  - run: {host: d1, command: [sh, -c, "drover history | awk 'NR == 2 {print $1}' | tee version"]}
  - run: {host: d1, command: [drover, stepdown], output: "is active"}
  - run: {host: d1, command: [sh, -c, "drover service edit web -s wlc --if-version $(cat version)"], output: "on 2 of 2"}
