# The same file on all directors; the script start appends the name and the priority.
director:
  interface: eth0
  role_hooks:
    - name: provider
      groups: [web]
      user: root
      every: 1s
      active: [/bin/sh, -c, '/run/move-address http://10.0.0.2:8000/floating-ips $DROVER_EVENT_DIRECTOR eth0 /run/header']
    - name: database
      groups: [primary]
      user: root
      script: [/bin/sh, -c, 'echo $DROVER_EVENT_STATE >>/run/roles; [ $DROVER_EVENT_STATE = standby ]']
      fault: [/bin/sh, -c, 'echo fault >>/run/roles']
      stop: [/bin/sh, -c, 'echo stop >>/run/roles']
vips:
  - {address: 10.0.0.100, group: web}
  - {address: 10.0.0.101, group: primary}
  - {address: 10.0.0.102, group: replica}
services: []
cluster:
  key_file: cluster.key
  groups: [primary, replica, web]
  voters: [{name: h1, address: 10.0.0.5}, {name: h2, address: 10.0.0.6}, {name: h3, address: 10.0.0.7}]
  trackers:
    - {name: primary, groups: [primary], every: 1s, timeout: 5s, command: [/usr/bin/test, -e, /run/primary]}
    - {name: replica, groups: [replica], every: 1s, timeout: 5s, command: [/usr/bin/test, "!", -e, /run/primary]}
    - {name: web, groups: [web], every: 200ms, timeout: 5s, check: {type: http, port: 80}, required: false}
  preempt: true
