# Unused addresses in the network of the nodes: a prefix, a range FIRST-LAST, or a list of these. Required.
addresses: []
# The nodes that run a director. Default: up to three ready nodes, chosen at the installation.
nodes: []
# Addresses for the directors, in the same forms. Default: the highest ones of addresses that are free.
directorAddresses: []
# The duration of a failover after a crash. Nodes are often busy, so it is longer than on a dedicated director.
lease: 1s

# Default: the image of "make image", localhost/drover:VERSION.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []
podAnnotations: {}
# The port for probes and metrics, at the address of the node.
port: 9181
# Set no CPU limit: a director that is throttled loses its lease.
resources:
  requests: {cpu: 250m, memory: 64Mi}

# Keys of kubernetes.yaml: class, default, node_selector, health_port and ranges.
settings:
  default: true
