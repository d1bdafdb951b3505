# Example configuration of drover-realserver, behind a standalone director.
# All keys, with defaults and ranges:   man drover-realserver.yaml, or docs/reference/realserver.md
# Check a file on any machine:          drover validate realserver.yaml

# In a cluster, write cluster and pool instead: the agent then gets its VIPs from the directors.
vips:
  - 192.0.2.10
  - 2001:db8::10
