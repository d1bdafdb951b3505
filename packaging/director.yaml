# Reference configuration of drover-director: every key with its default or its allowed range.
# Check a file without touching the kernel:   drover-director --check --config /etc/drover/director.yaml
# See what it would change on this host:      drover plan -f /etc/drover/director.yaml
#
# Unknown keys are rejected, to detect typing errors. If a changed file is invalid, the last valid configuration
# stays in force.

# General settings. The mapping can be omitted if each VIP names its interface.
director:
  # Interface for VIPs without one of their own. No default.
  interface: eth0

  # Which services of the kernel's IPVS table this director may delete.
  #   listed  only services that this file lists, or has listed before; others stay (default)
  #   all     every service that is not in this file
  ownership: listed

  # What a graceful stop leaves in the kernel.
  #   release  VIPs and services are removed, and sysctls restored (default)
  #   keep     everything stays in service
  on_stop: release

  # How often the kernel's state is reconciled with this file. 100ms to 1h, default 5s.
  reconcile_interval: 5s

  # The kernel removes a VIP this long after the director last renewed it, so a killed director does not
  # keep it. Whole seconds, 2s to 1h, default 4s.
  vip_lifetime: 4s

  # Whether to set the sysctls that a director needs, and to restore them on release. Default true.
  sysctls: true

  # Whether persistent clients open new connections to their real server while it drains, as passive FTP requires. They move when
  # the drain ends. Default false: their next connection goes to another server.
  drain_keeps_persistent: false

  # The first of 65536 firewall marks that are reserved for health checks of VIPs. If IPVS sends the checks itself (through tunnels, or because the
  # kernel lacks BPF filters), its table has services with these marks, which "drover list" does not show. 1 to 4294901760, default 1146224640
  # (0x44520000).
  check_mark: 1146224640

  # Whether health checks of type script can run programs on this host. Default false.
  scripts: true

  # The users that these programs can run as. Without this list, a change of the specification can run programs as root on this host.
  script_users: [nobody]

  # Recipients of this director's events; see docs/notifications.md. At most 16, default none. Each has either webhook, script or
  # mail. "drover notify test" tests them.
  notify:
    - name: hooks            # shown in the status; unique, 1 to 63 of a-z, 0-9 and -; default: webhook, script or mail
      # Kinds of events. Default: all of role, health, drain, tracker, conflict, election, late, spec, gossip, handover,
      # maintenance, bgp, keys, reload, verdict, hook. Not by default: weights, sync, timeouts, zero, notify (a sink drops events).
      # all selects every kind.
      events: [role, health, drain, tracker, conflict]
      level: info            # the lowest level: info (default), warn or error
      timeout: 10s           # of one attempt, 100ms to 1m, default 10s
      retry_for: 1h          # how long an event is retried, 0s to 24h, default 1h
      webhook: https://hooks.example.com/lvs # http or https; gets each event by POST, as JSON
      headers: ["Authorization: Bearer 0123"]
      # Key for the signature in the header field X-Drover-Signature: the first line of this file, which only root may read.
      # Relative paths start at the directory of this file. Default: no signature.
      secret_file: hooks.secret
      ca: /etc/drover/ca.pem # authorities that verify the server; default: the authorities of the host
    - name: pager
      script: [/usr/local/bin/page, --team, lvs] # an absolute path and its arguments; run for each event
      user: nobody           # runs as this user; default nobody
      level: warn
    - name: mail
      events: all
      mail:
        smtp_server: mail.example.com:587 # default port: 25, or 465 with tls: implicit
        email_from: lvs@example.com
        email_to: [ops@example.com]
        helo_name: director1.example.com  # default: the host name
        #   opportunistic  STARTTLS if the server offers it, with any certificate (default)
        #   required       STARTTLS with a valid certificate (default with auth_file)
        #   implicit       TLS from the first byte
        #   off            no encryption
        tls: required
        auth_file: mail.auth # the first line is USER:PASSWORD; only root may read the file
        ca: /etc/drover/ca.pem # authorities that verify the server; default: the authorities of the host

  # Programs that act on the role of this director; see docs/floating-address.md. A hook runs at the start and after every change, once for
  # each group, one program at a time. A newer role replaces one that is waiting. A failure is reported, not retried. At most 64, default none.
  role_hooks:
    - name: provider         # shown in the status; unique, 1 to 63 of a-z, 0-9 and -; default hook
      script: [/usr/local/bin/move-address] # an absolute path and its arguments; DROVER_EVENT_STATE is active or standby
      groups: [default]      # default: all groups
      user: nobody           # runs as this user; default nobody
      timeout: 10s           # then its process group is killed; 100ms to 1h, default 10s
      every: 30s             # repeats the program for the current role after this pause; 100ms to 24h, default: never
    - name: mail-relay
      active: [/usr/bin/systemctl, start, postfix] # default: script
      standby: [/usr/bin/systemctl, stop, postfix] # default: script
      fault: [/usr/local/bin/relay-failed]         # instead of standby while a required tracker or an interface fails
      stop: [/usr/local/bin/relay-stopped]         # instead of standby at a graceful shutdown
      user: root

  # Unix socket of the API that drover uses; "" for none. Changes need a restart. Default /run/drover/director.sock.
  socket: /run/drover/director.sock

# The web page of this director, and metrics for Prometheus at /metrics; see docs/page.md. Default: as below, without tls.
http:
  # Addresses without TLS, which do not allow changes; one, or a list; "" for none. Default 127.0.0.1:9180.
  listen: 127.0.0.1:9180

  # Host names that browsers can use for the page, in addition to addresses, localhost and the name of the host. At most 64, default none.
  hosts: [lvs.example.com]

  # Metrics for each real server; turn them off on very large sites. Default true.
  server_metrics: true

  # Addresses with authentication. Default none. Files are read again when they change; relative paths start at the directory of
  # this file.
  tls:
    listen: 10.0.0.5:9443    # required; one, or a list
    cert: page.pem           # required; the certificate and its chain, in PEM
    key: page.key            # required; only root may read it
    # Required; only root may read it. One line per user: ROLE NAME TOKEN, or ROLE NAME for a client certificate with that common
    # name. Viewers can read, operators can also make changes.
    users_file: page.users
    client_ca: clients.pem   # authorities of client certificates; default: no certificates are requested

# A cluster of directors: one of them is active at a time. Omit the mapping for a standalone director.
# Voters, mode and lease must be the same in the files of all nodes.
#
# In a cluster, vips and services can be omitted here. The directors then replicate them, and
# "drover apply -f FILE" changes them on all directors.
cluster:
  # This node. 1 to 63 of a-z, 0-9 and -; default: the first part of the host name.
  name: director1

  # Address of this node for other nodes, TCP and UDP. Default: the address in voters; required if this node is not a
  # voter, such as a director that is being removed. The default port is 7946.
  address: 10.0.0.5

  # Nodes with another label are ignored. Default drover.
  label: production

  # The key of the cluster, generated with "drover keys generate", the same on all nodes. Relative paths start
  # at the directory of this file. Required.
  key_file: /etc/drover/cluster.key

  # Whether this node joins an existing cluster. It then never founds one, even if it reaches no node that has a list of voters. Set it
  # on every host that you add or reinstall. Default false.
  existing: false

  # Nodes with a vote: every director, and with two directors a third node: a real server, or a witness
  # (drover-realserver without VIPs). A majority of them must agree on the active director. 1 to 15. Required. director: whether
  # the node is a director, default true.
  voters:
    - {name: director1, address: 10.0.0.5}
    - {name: director2, address: 10.0.0.6}
    - {name: web1, address: "10.0.0.11:7946", director: false}

  # Groups of VIPs. Each group has one active director, so with two groups, two directors can share the work. The same on
  # all nodes, 1 to 64; the default is a single group named default.
  groups: [default]

  # Nodes to contact in addition to the voters; default none.
  join: [10.0.0.12]

  # How the active director is elected.
  #   lease     a majority of the voters leases the VIPs to one director at a time (default)
  #   priority  the highest priority seen wins, as in VRRP: in a network partition both sides are
  #             active (split brain)
  mode: lease

  # Duration of a lease, and therefore of a failover when the active director dies. 100ms to 1m, or default (350ms),
  # fast (150ms), wan (3s).
  lease: default

  # If directors or voters are starved of CPU, for example during a backup or on a busy hypervisor, VIPs would move without
  # a failure. To prevent this, leases are extended automatically, and shortened again afterwards; "drover status" shows their
  # duration. This is the limit: between lease and 10s, default 10s. To disable extension, set it to the value of lease.
  longest_lease: 10s

  # The eligible director with the highest priority is preferred. 1 to 254, default 100.
  priority: 150

  # Whether a director with a higher priority asks the active one to hand over: false (default), true, or a time for
  # which it must have been eligible, 0s to 1h. It also waits until it has received nine tenths of the active director's
  # connections, for at most two minutes.
  preempt: 30s

  # Programs or checks that decide whether this director can be active; see docs/floating-address.md. Drover itself always tracks
  # interfaces without carrier, a specification that does not fit this host, an IPVS table that cannot be read, and
  # whether another director reaches real servers while this one reaches none. At most 32, default none.
  trackers:
    - name: uplink                                # shown in the status; unique
      command: [/usr/local/bin/check-uplink, eth1] # an absolute path and its arguments; exit status 0 passes
      every: 2s                                   # pause between two runs; 10ms to 1h, default 2s
      timeout: 1s                                 # then its process group is killed; 10ms to 1h, default 1s
      user: nobody                                # runs as this user; default nobody
      fall: 2                                     # failures in a row; 1 to 100, default 2
      rise: 2                                     # successes in a row; 1 to 100, default 2
    - name: haproxy
      check: {type: tcp, port: 443}               # instead of command: any type of check, with the timing keys above
      address: 127.0.0.1                          # destination of the check; default 127.0.0.1
      groups: [default]                           # default: all groups
      # true (default): while the tracker fails, this director cannot be active. false: the group moves to a director on which
      # it passes, regardless of priorities, and stays if there is none.
      required: false
      weight: 1                                   # with required: false; the lowest sum of failing trackers wins. 1 to 254, default 1

  # The kernel's connection synchronisation (ip_vs sync daemon), which lets connections survive a failover.
  sync:
    enabled: true         # default true
    interface: eth0       # default: the interface of director
    id: 0                 # 0 to 255, default 0; must differ between clusters that share a network
    group: 224.0.0.81     # multicast, IPv4 or IPv6; default 224.0.0.81
    port: 8848            # default 8848
    ttl: 1                # 1 to 255, default 1
    max_len: 0            # maximum size of a message in bytes, 0 to 65507; 0 (default): automatic

# BGP sessions with routers that distribute connections among all directors; see docs/routers.md. Only for VIPs with announce: bgp.
# Needs drover-speaker on this host, which the director's unit starts.
bgp:
  as: 65001               # AS number of this director, 1 to 4294967294, or as 1.10; preferably the same on all directors
  # The routers, at most 32. IPv4 VIPs are advertised over IPv4, and IPv6 VIPs over IPv6.
  peers:
    - address: 10.0.0.1   # a link-local address needs the interface: fe80::1%eth0
      as: 65000           # AS number of the router
      port: 179           # default 179
      password_file: bgp.password # a file with the password for TCP MD5 signatures; relative to the directory of this file. Default: none
      local_address: 10.0.0.5 # address of this host for the session; default: as selected by the routing table
      multihop: false     # true if the router is not in a subnet of this host. Default false
      ttl_security: false # true: both sides send packets with TTL 255, and reject others (GTSM). Not with multihop. Default false
      hold_time: 9s       # default: bgp's hold_time
      connect_retry: 5s   # default: bgp's connect_retry
      bfd: 300ms          # default: bgp's bfd; false disables it
      communities: ["65000:7"] # for this router, in addition to the communities of bgp; at most 32, default none
    - address: 10.0.1.1
      as: 65010
      dual_stack: true    # advertises IPv4 and IPv6 VIPs in one session. Default false
      next_hop: fd00:1::5 # for VIPs of the other address family; default: an address of the interface towards the router
    - interface: eth2     # instead of address, for an unnumbered session: it uses link-local addresses, and carries IPv4 and IPv6 VIPs
      as: 65020
  router_id: 10.0.0.5     # default: the address of this director in the cluster
  # Communities of all routes; at most 32, default none. Large communities have three parts.
  communities: ["65000:100", no-export, "4200000000:1:2"]
  # Attributes of the routes of some VIPs; the most specific entry applies. At most 256, default none.
  advertisements:
    - vips: [198.51.100.10, 198.51.100.64/26] # addresses, or networks with VIPs in them
      communities: ["65000:200"] # in addition to those above
      preference: 200     # the local preference, for routers in the AS of this director: 51 to 4294967295, default 100
      prepend: 2          # number of ASes by which the path is lengthened, for routers in other ASes: 0 to 10, default 0
      peers: [10.0.0.1, eth2] # advertises these VIPs only to these routers, by address or interface; default: all
  # Networks that are advertised while at least one VIP in them is; at most 64, default none.
  aggregates:
    - prefix: 198.51.100.0/24
      summary_only: false # true: the single VIPs in it are not advertised. Default false
  hold_time: 9s           # whole seconds, 3s to 1h, default 9s
  connect_retry: 5s       # between two attempts to connect to a router; whole seconds, 2s to 10m, default 5s
  # Interval of BFD packets. Routers consider a host failed if three packets in a row are missing; without BFD (false), this takes the
  # hold time. 10ms to 10s, default 300ms; with less, directors that are only busy count as failed. Without a cluster, the default is
  # false: no other director could take over, and bird would remove the routes when the speaker restarts.
  bfd: 300ms
  graceful_restart: 30s   # how long routers wait for a speaker that restarts; whole seconds, 1s to 40s, default 30s
  socket: /run/drover/speaker.sock # socket of drover-speaker; this is the default

# The virtual IP addresses. A standalone director needs this key; use vips: [] if another program manages the VIPs.
vips:
  # Short form: an address, with or without a prefix length. The default is /32 or /128, which is correct if the
  # host has another address in the same subnet.
  - 192.0.2.10
  - {address: 192.0.2.11/24, interface: eth1}
  # group: one of the groups in cluster; the VIPs of a group are always on the same director. Default: the group default.
  - {address: 2001:db8::10, group: default}
  # announce: how packets reach the VIP
  #   arp   the active director answers ARP requests for it (default)
  #   bgp   all directors have it on lo, and advertise it to the routers in bgp
  #   none  all directors have it on lo, and another program advertises it, such as bird or FRR
  - {address: 198.51.100.10, announce: bgp}

# The virtual services. A standalone director needs this key; use services: [] if there are none.
services:
  - # Shown in the log, the status and the metrics. Unique. Default: protocol, address and port.
    name: web

    # These identify the service in the kernel. Protocol is tcp (default), udp or sctp. Port 0 means
    # all ports, and requires persistence. Several ports, such as [80, 443] or 50000-50100, form one service; see docs/ports.md.
    address: 192.0.2.10
    port: 80
    protocol: tcp

    # One of rr, wrr, lc, wlc, lblc, lblcr, dh, sh, sed, nq, fo, ovf, mh, twos. Default: wlc; for anycast VIPs, mh with both flags.
    # The kernel needs the module ip_vs_NAME. mh requires Linux 4.18, and on RHEL 8 the package kernel-modules-extra; twos
    # requires Linux 5.17.
    scheduler: sh

    # For sh: sh-fallback, sh-port; for mh: mh-fallback, mh-port; for others flag-1, flag-2, flag-3.
    # Without the fallback flag, sh and mh reject the clients of a server with weight 0.
    scheduler_flags: [sh-fallback, sh-port]

    # How packets reach the real servers; each of them can override it.
    #   direct      unchanged, at layer 2; the server replies to the client directly (default)
    #   tunnel      encapsulated in another packet; the server replies to the client directly
    #   masquerade  with a rewritten destination; replies return through the director
    # Only masquerade can change the port.
    forwarding: direct

    # In a cluster: the members of this pool are real servers of the service, in addition to real_servers. They are
    # the hosts whose agents have "pool: web" (see packaging/realserver.yaml). They get traffic as soon as they
    # have bound the VIP with ARP suppressed. 1 to 63 of a-z, 0-9 and -; forwarding: direct or tunnel.
    pool: web

    # Without --allow-outage, no drain, edit or apply may leave fewer real servers in service, or remove the service or its VIP.
    # 0 to 65535; default 0: no limit.
    min_servers: 1

    # Health checks; a real server must pass all of them. Short form: only the type. Without checks, all real
    # servers count as up.
    checks:
      # One of: tcp (the connection is accepted), tls (the handshake is completed), http, https, grpc, grpcs
      # (grpc.health.v1), dns, udp (the server replies to a datagram), smtp, icmp, script.
      - type: http
        # Destination of the probes: the VIP, through this real server, like packets of clients (vip), or the real
        # server's own address (rip). Default vip; with forwarding: masquerade or an fwmark, rip.
        path: vip
        port: 80               # default: the real server's port
        bind: 10.0.0.5         # source address; default: chosen by the kernel
        interval: 1s           # 20ms to 1h, default 1s; varies by up to 10 % at random
        fast_interval: 200ms   # while the outcome has changed and does not count yet; at most interval, default 200ms
        timeout: 1s            # of one probe, 10ms to 1m, default 1s
        rise: 2                # successful probes in a row until a server is up, 1 to 100, default 2
        fall: 3                # failed probes in a row until it is down, 1 to 100, default 3
        # Request and expected response, for types http and https.
        method: GET            # default GET
        uri: /health           # default /
        host: www.example.com  # default: the address that is checked
        headers: ["X-Check: drover"]
        status: [200-299, 301] # default 200-399
        body: "^ok"            # a regular expression that the first 64 KiB must match; default: any body
        weight_header: X-Weight # response header that sets the weight; 0 means idle, whatever the status. Default none
      - {type: tcp, path: rip, port: 8080, mark: 9} # mark: firewall mark of the probes; path: rip only
      - type: https            # also for tls and grpcs:
        port: 443
        server_name: www.example.com # must be in the certificate; default: host. Required unless verify is false
        ca: /etc/drover/ca.pem # authorities that verify it; default: the authorities of the host
        cert: /etc/drover/director.pem # client certificate of the director; default none
        key: /etc/drover/director.key
        verify: true           # default true
      - {type: grpc, port: 50051, service: shop.Cart} # default: the health of the whole server
      # The response must be NOERROR. Defaults: name ., record SOA, and protocol tcp for a TCP service, otherwise udp.
      - {type: dns, port: 53, name: example.com, record: SOA, protocol: udp}
      # For tcp and tls: text with the escapes \r, \n, \t, \0, \\ and \xHH, and a regular expression; see docs/checks.md.
      - {type: tcp, port: 6379, send: 'PING\r\n', expect: '^\+PONG'}
      - type: tcp
        port: 143
        steps:                 # instead of send and expect; at most 16
          - expect: '^\* OK'
          - {send: 'a LOGOUT\r\n', expect: 'a OK'}
      - {type: udp, port: 514, require_reply: false} # silence is success, an ICMP error is a failure; default true
      - {type: udp, port: 5000, send: ping, expect: "^pong"}  # expect: a regular expression; default: any reply
      - {type: smtp, port: 25, helo: director1.example.com}   # helo: default localhost
      - icmp                   # path: rip only
      - type: script           # path: rip only. The environment has DROVER_VIP, DROVER_RIP and DROVER_PORT
        command: [/usr/local/bin/check, --quick]
        user: nobody           # runs as this user, default nobody; after the timeout, all of its processes are killed
        # With max_weight, the program can set the weight of the server: an exit status from 2 on means success, and is the weight
        # plus 2, limited to this range. 0 to 253.
        min_weight: 1
        max_weight: 100

    # What happens to a real server that is down.
    health:
      on_fail: remove          # remove (default), or weight_0 (default for anycast VIPs): established connections stay, except UDP
      slow_start: 30s          # the weight of a server that returns grows over this time; 0s to 1h, default 0s
      # Hold-down for flapping servers: a server that fails again must stay up for this long before it gets traffic. Each further
      # failure doubles the time, up to 32 times the value; a failure is forgotten after 20 times the value. If no other server and no sorry
      # server is available, the server gets traffic immediately. Failures during a drain do not count. 0s to 10m, default 10s; 0s disables it.
      flap_hold: 10s
      # The total weight that healthy servers need, default 1. The quorum is lost below quorum - hysteresis, and restored
      # from quorum + hysteresis on; hysteresis is below quorum, default 0.
      quorum: 2
      hysteresis: 1
      # Gets all traffic while the quorum is lost: another host, with the same keys as a real server, or local for the active director
      # itself. A web server must then listen there on the VIP or on all addresses, in this example on port 80. Default: none.
      sorry_server: local
      # Panic mode: if more than this percentage of the servers fails at once, for whatever reason, they stay in service. 1 to 100;
      # 100 disables it. Without this key, servers that were up stay in service only if all of them stop replying at once, because the
      # director's own network is then probably at fault; a 503, a refused connection or the agent's report takes a server out.
      # With a sorry_server, the default is 100.
      panic_threshold: 60

    # The drain of a real server ends when it has had no active connection for the time in settle, as counted by the active director's
    # kernel, or at the deadline. A TCP connection that the client has closed is inactive. With other protocols, the drain
    # waits for all connections.
    drain:
      deadline: 5m             # 0s to 168h, default 0s: none
      settle: 10s              # time after the last active connection, 1s to 1h, default 5s
      then: remove             # remove the server, which cuts remaining connections; default keep: weight 0 until undrained

    # Adaptive weights: servers that are busier than the others get fewer connections. The agents of the pool report their load (load: in
    # packaging/realserver.yaml). Needs a pool, and a scheduler that uses weights. Short form: adaptive: true; default
    # false. See docs/adaptive-weights.md.
    # adaptive:
    #   min: 10                  # lowest weight, in percent of the configured one: 1 to 100, default 10
    #   max: 200                 # highest weight, in percent of the configured one: 100 to 1000, default 200
    #   dead_band: 10            # percent by which a load may differ from the mean of the pool, 1 to 50, default 10
    #   smoothing: 5s            # time constant of the average, 1s to 10m, default 5s
    #   up: 5                    # largest increase of a weight per second, in percent, 1 to 50, default 5
    #   down: 10                 # largest decrease per second, in percent, 1 to 50, default 10
    #   stale: 10s               # older loads are ignored, and the weight returns to the configured one; 2s to 10m, default 10s

    # Required without a pool; use real_servers: [] if there are none yet.
    real_servers:
      # Short form: an address, with the port of the service and weight 1.
      - 10.0.0.11
      - name: web2             # unique in the service; default: the address
        address: 10.0.0.12
        port: 80               # default: the port of the service
        weight: 2              # 0 to 65535, default 1; 0: no new connections
        upper_threshold: 1000  # gets no new connections once it has this many; default 0: no limit
        lower_threshold: 800   # gets new connections again below this number; at most upper_threshold
      # A drained server has weight 0 in the kernel; its configured weight applies again afterwards. Short
      # form: drain: true. "drover server drain" adds it, "drover server undrain" removes it.
      - address: 10.0.0.13
        drain:
          since: "2026-01-31T12:00:00Z" # start of the deadline; default: when a director first sees it
          deadline: 2m         # default for this and the next two keys: the drain of the service
          then: keep
          settle: 30s

  - name: dns
    address: 192.0.2.11
    port: 53
    protocol: udp
    scheduler: rr
    # Schedules each packet independently, without a connection entry. UDP only. Default false.
    one_packet: true
    real_servers: [10.0.0.21, 10.0.0.22]

  - name: sip
    address: 192.0.2.11
    port: 5060
    protocol: udp
    # Keeps a client on the same server. Short form: only the timeout, such as persistence: 300s.
    persistence:
      timeout: 5m              # whole seconds, 1s to 744h, default 300s
      netmask: 255.255.255.0   # all clients of such a network use the same server; or a prefix length: 24
      engine: sip              # distinguishes clients by SIP call; UDP only
    real_servers: [10.0.0.21, 10.0.0.22]

  - name: web6
    address: 2001:db8::10
    port: 80
    forwarding: tunnel
    # Encapsulation of tunnelled packets; each real server can override it. Short
    # form: only the type. Types are ipip (default), gue and gre.
    tunnel: {type: gue, port: 6080, checksum: remote}  # port: gue only; checksum: false, true, gue also remote
    real_servers:
      - fd00::11
      - {address: fd00::12, tunnel: gre}
      # A tunnel also reaches servers in the other address family, but the kernel cannot combine that with cluster: sync.

  # A service by firewall mark: all packets that netfilter marks with this number, for any address and port.
  - name: marked
    fwmark: 7                  # 1 to 4294967295
    family: ipv4               # ipv4 (default) or ipv6
    persistence: 300s
    real_servers:
      - {address: 10.0.0.31, forwarding: direct}

# Rotation of the TLS session ticket keys that the members of a pool share; see docs/tls-tickets.md. Only needed to change the
# defaults.
tickets:
  - pool: web                  # the pool of a service
    rotate: 12h                # how long a key issues tickets; 10s to 84h, default 12h
    lifetime: 24h              # how long a key is accepted: 1.5 to 2 times rotate, default 2 times

# How long the kernel keeps idle connections; "drover timeouts" shows the values in force. Directors restore these values if another program
# changes them. 1s to 31 days; without a key, the kernel's value stays.
timeouts:
  tcp: 15m                     # established
  tcp_fin: 2m                  # after a FIN
  udp: 5m

# Configuration of distributors whose own files have none of these keys (see distributor.yaml). Only "drover apply" accepts it, because the
# directors replicate it together with vips and services. Agents with the same pool: are members of these pools.
# listeners: [{address: 0.0.0.0, port: 80}]
# pools: [{name: app, port: 8080}, {name: static, port: 80, real_servers: [10.0.0.31]}]
# routes: [{path: /static, pool: static}, {pool: app}]
# drained: [web1] # real servers that get no new requests from any distributor; "drover server drain" adds them
