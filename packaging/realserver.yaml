# Reference configuration of drover-realserver: every key with its default or its allowed range.
# Check a file without touching the kernel:   drover-realserver --check --config /etc/drover/realserver.yaml
#
# Unknown keys are rejected, to detect typing errors. If a changed file is invalid, the last valid configuration
# stays in force.

# The virtual IPs that this host serves, IPv4 and IPv6: at most 4096, and at least one outside of a cluster. The agent first
# suppresses ARP for them, then adds each to the device below as /32 or /128, and removes it again if a test shows that the
# host still answers for it.
vips:
  - 192.0.2.10
  - 2001:db8::10

# Membership in a cluster. Omit the mapping for a real server of a standalone director. A node with neither vips nor pool is
# a witness, which only votes. packaging/director.yaml describes the keys.
cluster:
  name: web1
  address: 10.0.0.11
  label: production
  key_file: /etc/drover/cluster.key
  voters:
    - {name: director1, address: 10.0.0.5}
    - {name: director2, address: 10.0.0.6}
    - {name: web1, address: 10.0.0.11, director: false}

# Instead of vips: membership in this pool of the cluster. The agent gets the VIPs of all services with "pool: web" from
# the directors. Traffic arrives when they are bound with ARP suppressed. The agent watches the listening sockets of these
# services, and reports immediately when one is closed.
# 1 to 63 of a-z, 0-9 and -; needs cluster.
# pool: web

# The member's address for the directors. Default: its address in the cluster. For a pool with IPv4 and IPv6 VIPs, a list of one address
# of each family; by default, the second one is taken from the interface of the first.
# address: 10.0.0.11

# Weight of the member in its pool, 0 to 65535, default 1.
# weight: 1

# How long a member that is stopped waits for its connections to end, after the directors have stopped sending new ones. It
# counts the sockets of this host, and connections that it forwards to containers. The agent makes systemd (236 or newer) wait for it;
# configure other supervisors accordingly.
# 0s to 1h, default 10s.
# drain: 10s

# How the load of this host is measured, for services with adaptive weights ("adaptive: true"); see docs/adaptive-weights.md.
# 0 is idle, 1 is fully used. Short form: the source, such as load: cpu. Default: not measured.
# load:
#   source: cpu          # cpu (default): CPU time, and time spent waiting for a CPU; pressure: only the time spent waiting; or run_queue
#   script: [/usr/local/bin/load]             # instead of source: a program that prints the load
#   user: nobody                              # runs as this user, default nobody
#   http: http://127.0.0.1:8080/load          # instead of source: a URL that returns the load
#   field: queue.length                       # the field with the load in a JSON response; default: the whole response is the number
#   full: 50             # for script and http: the number that counts as fully used, above 0, default 1
#   interval: 1s         # 500ms to 10s, default 1s
#   timeout: 1s          # for script and http: 10ms to interval, default interval

# The web server of this member gets the pool's keys of TLS session tickets, so that clients can resume their sessions on any
# member. See docs/tls-tickets.md. Needs pool; default: no keys are written.
# tickets:
#   format: nginx        # nginx, haproxy, apache; or raw, for other programs
#   path: /run/drover/tickets/nginx     # the key file; default /run/drover/tickets/FORMAT
#   reload: [systemctl, reload, nginx]  # makes the web server read the file; retried after a failure; required, except for raw
#   timeout: 30s         # of reload, 100ms to 5m, default 30s
#   disk: false          # whether path can be on a disk instead of in memory, default false
#   site: 127.0.0.1:443  # where the agent inspects the web server before it gets keys, default 127.0.0.1:443
#   client_certificates: false          # whether the server can request client certificates, default false

# Accepts the packets of services with "forwarding: tunnel"; see docs/tunnels.md. The member of a pool learns all of this from the
# directors, and can only set mtu. Default: no tunnel.
tunnel:
  type: gue              # ipip (default), gue or gre; type, port and checksum must be the same as on the directors
  port: 6080             # required for gue
  checksum: false        # false (default) or true for gue and gre; for gue also remote
  # The addresses from which packets are accepted, at most 64. Required outside a cluster; default: as announced by the directors.
  directors: [10.0.0.5, 10.0.0.6]
  # The MTU of the path from the directors, which determines the MSS. 576 to 65535. Default: 1500, or in a cluster the MTU of the
  # directors' interfaces. The MTU of this host's interface applies if it is smaller.
  mtu: 1500

# The interface that gets the VIPs.
#   lo     the loopback interface (default)
#   dummy  a dummy interface that the agent creates, and removes when it is stopped
device: lo

# Name of the dummy interface, 1 to 15 characters; only with device: dummy. Default drover.
# dummy: drover

# How often all addresses and settings are checked, and how soon a VIP that failed is retried. Changes by other programs are
# detected immediately in addition. 100ms to 1h, default 5s.
check_interval: 5s

# What a graceful stop leaves on the host.
#   release  VIPs are removed, and the original settings restored (default)
#   keep     everything stays in service, and the next start adopts it
on_stop: release
