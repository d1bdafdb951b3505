# Imported from keepalived.conf.
#
# For each director's own file, /etc/drover/director.yaml:
#
#   director: {scripts: true, script_users: [root]} # the users that checks run programs as
#   cluster: # use these lines and this specification on all hosts, and change only name and priority
#     name: director1 # this host among the voters
#     key_file: cluster.key # drover keys generate /etc/drover/cluster.key, copied to all
#     mode: priority # as with VRRP, a partition gives two owners; a witness prevents that: docs/floating-address.md
#     voters: # the same list on all hosts
#       - {name: director1, address: ADDRESS}
#       - {name: director2, address: ADDRESS}
#     groups: [a, b]
#     priority: 150
#
# Settings that are not part of a specification:
#
#   line 2, approximated: lvs_timeouts tcp 7200: add timeouts to the specification, with the keys tcp, tcp_fin and udp

vips:
  # keepalived.conf:11
  # line 6, approximated: use_vmac: VIPs are on the interface itself, with its own MAC address
  # line 7, approximated: track_interface: the interfaces of VIPs are tracked; for others write a program for trackers: in the director's file
  - {address: 10.0.0.100, interface: eth0, group: a}
  # keepalived.conf:16
  # line 14, approximated: vrrp_instance B: a director has one priority for all groups, so none preempts: drover promote NODE --group GROUP spreads them
  - {address: 10.0.0.101, interface: eth0, group: b}

services:
  # keepalived.conf:19: virtual_server 10.0.0.100 80
  - address: 10.0.0.100
    port: 80
    scheduler: wlc
    checks:
      - {type: script, path: rip, interval: 1m, fast_interval: 1s, timeout: 1m, rise: 1, fall: 1, command: ["/bin/check"], user: root}
    health: {flap_hold: 0s, panic_threshold: 100}
    real_servers:
      - 10.0.0.11
