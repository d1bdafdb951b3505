title: Every alert fires for a real failure
observe: |
  Prometheus scrapes a cluster, two directors with BGP, a standalone director and a distributor. No alert fires while they are
  healthy. Each is then broken in every way for which there is an alert. TestAlerts adds the packaged rules and runs this lab.
timeout: 900s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: monitor
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: prometheus, command: [sh, prometheus.sh]}
      - {name: requests, probe: connect, target: "10.0.0.20:80", every: 200ms, timeout: 2s, start: manual}
  - name: router
    role: router
    addresses: [10.0.0.1]
    run:
      - {name: bird, command: [bird, -f, -c, bird.conf, -s, bird.ctl]}
  - &cluster
    name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, cluster.yaml], ready: {notify: true}}
  - {<<: *cluster, name: d2, addresses: [10.0.0.6]}
  - &routed
    name: r1
    role: director
    addresses: [10.0.0.7]
    run:
      - {name: speaker, command: [drover-speaker], start: manual, ready: {notify: true}}
      - {name: drover, command: [drover-director, --config, routed.yaml], start: manual, ready: {notify: true}}
  - {<<: *routed, name: r2, addresses: [10.0.0.8]}
  - name: standalone
    role: director
    addresses: [10.0.0.9]
    run:
      - {name: drover, command: [drover-director, --config, standalone.yaml], start: manual, ready: {notify: true}}
      # These make the director's netlink requests fail, and its reconcile loop hang.
      - {name: refuse, command: [sh, inject.sh, -e, "inject=sendto,sendmsg:error=EPERM"], start: manual}
      - {name: hang, command: [sh, inject.sh, -P, /proc/sys/net/ipv4/vs/expire_nodest_conn, -e, "inject=openat:delay_enter=100s"], start: manual}
  - name: proxy
    role: real-server
    addresses: [10.0.0.20]
    run:
      - {name: drover, command: [drover-distributor, --config, distributor.yaml], start: manual, ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: drover, command: [drover-realserver, --config, web1.yaml], ready: {notify: true}}
      - &http {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: drover, command: [drover-realserver, --config, web2.yaml], ready: {notify: true}}
      - *http

scenario:
  - run: {host: proxy, command: [sh, certificate.sh, "90"]}
  - start: [standalone/drover, proxy/drover]
  - start: monitor/requests
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, cluster]}]}
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, standalone]}]}
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, distributor]}]}

  # One real server fails, which is also the recipient of a webhook, and then the other one.
  - kill: web2/http
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverServerDown]}]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverRealServersOut, DroverNotHeard]}]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, distributor, DroverPoolServerDown]}]}
  - kill: web1/http
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverCritical, DroverServiceFails]}]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, distributor, DroverPoolFails, DroverRequestsFail]}]}
  - start: [web1/http, web2/http]
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, cluster]}]}

  # The servers stop replying, so panic mode keeps them in the table.
  - pause: [web1/http, web2/http]
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverCritical, DroverServiceFails, DroverServerDown]}]}
  - resume: [web1/http, web2/http]
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, cluster]}]}

  # A certificate is about to expire.
  - run: {host: proxy, command: [sh, certificate.sh, "1"]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, distributor, DroverCertificateExpires]}]}
  - stop: [monitor/requests, proxy/drover]

  # The voters are starved of CPU.
  - {within: 30s, until: [run: {host: d1, command: [drover, promote, d1]}]}
  - repeat:
      times: 4
      steps:
        - pause: [d2/drover, web1/drover]
        - wait: 2s
        - resume: [d2/drover, web1/drover]
        - wait: 2s
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverLeasesLong]}]}

  # The standby fails, then the third voter, then the last director.
  - {within: 30s, until: [run: {host: d1, command: [drover, promote, d1]}]}
  - kill: d2/drover
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverDown, DroverMembersMissing, DroverDegraded]}]}
  - kill: web1/drover
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverNobodyActive, DroverCritical]}]}
  - kill: d1/drover
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, cluster, DroverAllDown]}]}
  - start: web1/drover

  # The standalone director: a manual edit, a scheduler that the kernel lacks, an invalid file, and a kernel that does not respond.
  - run: {host: standalone, command: [ipvsadm, -D, -t, "10.0.0.101:80"]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverTableChanged]}]}
  - run: {host: standalone, command: [drover, service, add, -t, "10.0.0.101:81", -s, twos]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverChangesRefused]}]}
  - run: {host: standalone, command: [sh, -c, "echo 'vip: []' >>standalone.yaml"]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverFileRefused]}]}
  - start: standalone/refuse
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverTableUnreachable]}]}
  - run: {host: standalone, command: [drover, status, --check], exit: 2, output: IPVS table unreachable}
  - stop: standalone/refuse
  - start: standalone/hang
  - {within: 90s, until: [run: {host: monitor, command: [sh, firing.sh, standalone, DroverNotCompared]}]}
  - kill: [standalone/hang, standalone/drover]

  # The directors with BGP: maintenance, different tables, a router that keeps failing, and a partition in mode priority.
  - start: [r1/speaker, r2/speaker, r1/drover, r2/drover]
  - {within: 120s, until: [run: {host: monitor, command: [sh, firing.sh, routed]}]}
  - run: {host: r2, command: [drover, maintenance, "on"]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, routed, DroverNotPreferred]}]}
  - run: {host: r2, command: [drover, maintenance, "off"]}
  - run: {host: r2, command: [sed, -i, "s/, 10.0.0.12//", routed.yaml]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, routed, DroverTablesDiffer]}]}
  - repeat:
      times: 3
      steps:
        - {within: 60s, until: [run: {host: r1, command: [drover, status], output: 'r1 .* established '}]}
        - run: {host: router, command: [birdc, -s, bird.ctl, restart, r1]}
        - {within: 60s, until: [run: {host: r1, command: [drover, status], output: 'r1 has no session|is unstable'}]}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, routed, DroverRouterUnstable]}]}
  - stop: router/bird
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, routed, DroverRouterLost, DroverNotRouted, DroverCritical]}]}
  - separate: {from: r1, to: r2}
  - {within: 60s, until: [run: {host: monitor, command: [sh, firing.sh, routed, DroverTwoActive]}]}
