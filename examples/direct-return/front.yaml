# The agent of the distributor's host gets the VIP from the director.
pool: distributors
cluster:
  key_file: cluster.key
  join: [10.0.0.5]
