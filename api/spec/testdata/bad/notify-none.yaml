# want: 4:7: director: notify[0] ("ops"): has no target: must have one of: webhook, script, mail
director:
  notify:
    - name: ops
vips: []
services: []
