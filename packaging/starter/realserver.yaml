# Configuration of drover-realserver. Remove the # in front of what you need, and insert your own names and addresses.
#
#   drover-realserver --check                 check this file and this host
#   systemctl enable --now drover-realserver
#
# man drover-realserver.yaml describes all keys. The first steps are in /usr/share/doc/drover/docs/configuration.md.

# The virtual IPs of the services that this host provides.
#vips: [192.0.2.10]

# In a cluster: the pool of this host. The directors then provide the virtual IPs, so omit vips.
#pool: web
#cluster:
#  name: web1
#  address: 10.0.0.11
#  key_file: cluster.key # the same on all nodes
#  voters:
#    - {name: director1, address: 10.0.0.5}
#    - {name: director2, address: 10.0.0.6}
#    - {name: web1, address: 10.0.0.11, director: false}
