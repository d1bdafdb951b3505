title: Faults of a real server without an agent
observe: |
  The same as with agents, but a script adds the VIP to the real servers, and the director only has its checks. They go to
  the VIP through one server at a time, and so detect a server that has lost the VIP, or whose service does not listen there.
  They do not detect a server that answers ARP requests for the VIP.
timeout: 180s
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run: # it gives up before TCP retransmits, so that misdirected connections fail
      - {name: web, probe: connect, target: "10.0.0.100:80", every: 10ms, timeout: 900ms, start: manual}
  - name: watcher # by itself, so that its questions are not answered to the client
    role: client
    addresses: [10.0.0.3]
    run:
      - {name: arp, probe: arp, address: 10.0.0.100, every: 10ms, start: manual}
  - name: d1
    role: director
    addresses: [10.0.0.5]
    run:
      - {name: drover, command: [drover-director, --config, director.yaml], ready: {notify: true}}
  - name: web1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: own, probe: http, listen: 10.0.0.11:80, start: manual}
  - name: web2
    role: real-server
    addresses: [10.0.0.12]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
  - name: web3
    role: real-server
    addresses: [10.0.0.13]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
scenario:
  - run: {host: web1, command: [sh, vip.sh]}
  - run: {host: web2, command: [sh, vip.sh]}
  - run: {host: web3, command: [sh, vip.sh]}
  - &whole
    within: 30s
    until:
      - address: {host: d1, interface: eth0, address: 10.0.0.100}
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - start: client/web
  - name: calm
    until:
      - connections: {probe: client/web, since: calm, min_ok: 100}
  - expect:
      - connections: {probe: client/web, since: calm, max_failed: 0}

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: killed
    kill: web1/http
  - &closed1
    within: 30s
    until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 0
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "service killed (kill -9)", since: killed, connections: client/web, misdirected: true, last_max: 2s,
              reason: {host: d1, command: [drover, explain, web/web1], output: 'is down: the http check of [0-9.:]+ failed .(connection refused)'}}
  - start: web1/http
  - *whole

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: power
    power_off: web2
  - &without2
    within: 30s
    until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "host killed (power off)", since: power, connections: client/web, misdirected: true,
              reason: {host: d1, command: [drover, explain, web/web2], output: 'is down: the http check of [0-9.:]+ failed .[a-z,: ]*(no answer within 400ms)'}}
  - power_on: web2
  - run: {host: web2, command: [sh, vip.sh]}
  - *whole

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: cut
    cut: web3
  - &without3
    within: 30s
    until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "cable cut", since: cut, connections: client/web, misdirected: true,
              reason: {host: d1, command: [drover, explain, web/web3], output: 'is down: the http check of [0-9.:]+ failed .[a-z,: ]*(no answer within 400ms)'}}
  - restore: web3
  - *whole

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: hung
    pause: web1/http
  - within: 30s
    until:
      - table:
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.13:80 -g -w 1
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "service hung", since: hung, connections: client/web, misdirected: true,
              reason: {host: d1, command: [drover, explain, web/web1], output: 'is down: the http check of [0-9.:]+ failed .[a-z,: ]*(no answer within 400ms)'}}
  - resume: web1/http
  - *whole

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: removed
    run: {host: web2, command: [ip, address, del, 10.0.0.100/32, dev, lo]}
  - *without2
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "VIP removed by hand", since: removed, connections: client/web, misdirected: true, last_max: 2s,
              reason: {host: d1, command: [drover, explain, web/web2], output: 'is down: the http check of [0-9.:]+ failed .[a-z,: ]*(no answer within 400ms)'}}
  - run: {host: web2, command: [sh, vip.sh]}
  - *whole

  - start: watcher/arp
  - name: quiet
    wait: 500ms
  - expect:
      - holders: {address: 10.0.0.100, since: quiet, hosts: [d1], max_overlap: 0ms}
  - name: loud
    run: {host: web3, command: [sh, -c, "echo 0 > /proc/sys/net/ipv4/conf/all/arp_ignore"]}
  - wait: 6s # six intervals
  - measure: {fault: "ARP setting undone by hand", since: loud, address: 10.0.0.100, hosts: [d1], misdirected: true}
  - stop: watcher/arp
  - run: {host: web3, command: [sh, vip.sh]}
  - *whole

  - {wait: 500ms, wait_up_to: 1500ms} # whenever it is between two checks
  - name: own
    kill: web1/http
  - start: web1/own
  - *closed1
  - wait: 3500ms # until the last one has come to its end, and a second more
  - measure: {fault: "service at the real IP only", since: own, connections: client/web, misdirected: true, last_max: 2s,
              reason: {host: d1, command: [drover, explain, web/web1], output: 'is down: the http check of [0-9.:]+ failed .(connection refused)'}}
  - stop: web1/own
  - start: web1/http
  - *whole
