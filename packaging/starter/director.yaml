# Configuration of drover-director. Remove the # in front of what you need, and insert your own names and addresses.
#
#   drover-director --check                   check this file and this host
#   systemctl enable --now drover-director
#   drover status
#
# man drover-director.yaml describes all keys. The first steps are in /usr/share/doc/drover/docs/configuration.md.

# The interface for the virtual IPs.
#director: {interface: eth0}

# Several directors: one at a time is active and has the virtual IPs. Omit this for a standalone director.
#cluster:
#  name: director1
#  key_file: cluster.key # "drover keys generate /etc/drover/cluster.key" creates it; the same on all nodes
#  voters:
#    - {name: director1, address: 10.0.0.5}
#    - {name: director2, address: 10.0.0.6}
#    - {name: web1, address: 10.0.0.11, director: false}

# For a standalone director. In a cluster, use "drover apply -f FILE" instead.
#vips: [192.0.2.10]
#services:
#  - {name: web, address: 192.0.2.10, port: 80, checks: http, real_servers: [10.0.0.11, 10.0.0.12]}
