# Required, as files on the machine that runs Ansible:
#   drover_package        the Debian package
#   drover_key_file       the cluster key, which may be encrypted with ansible-vault
#   drover_specification  the specification
#
# Nodes reach each other at ansible_host. If that is not the right IP address, set drover_address in the inventory.

# Directors: the interface for the virtual IPs.
drover_interface: eth0
# Real servers: their pool, or a list of pools.
drover_pool: web
# Set this for a voter that is added to a running cluster, or that has lost its disk.
drover_existing: false

# Keys of the cluster mapping on which all voters must agree, such as {lease: 1s, groups: [blue, green]}.
drover_voter_config: {}
# Further keys for the files of the daemons, such as {drain: 2m} or {cluster: {trackers: [...]}}.
drover_director_config: {}
drover_realserver_config: {}
drover_distributor_config: {}
