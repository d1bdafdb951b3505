# The agent on the distributor's host: it gets the VIPs of the services with "pool: edge".
pool: [batch, edge]
cluster: {key_file: cluster.key, join: [10.0.0.5, 10.0.0.6]}
