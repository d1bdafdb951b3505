director:
  interface: eth0
  role_hooks:
    - {user: root, script: [/bin/sh, -c, 'echo $DROVER_EVENT_STATE >>/run/roles']}
cluster:
  name: lb2
  key_file: cluster.key # the lab generates it
  voters:
    - {name: lb1, address: 10.0.0.5}
    - {name: lb2, address: 10.0.0.6}
    - {name: witness, address: 10.0.0.7, director: false}
  trackers:
    - {name: haproxy, check: {type: tcp, port: 80}, every: 500ms, required: false}
