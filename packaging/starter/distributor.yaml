# Configuration of drover-distributor. Remove the # in front of what you need, and insert your own names and addresses.
#
#   drover-distributor --check --strict       check this file
#   systemctl enable --now drover-distributor
#   drover route http://www.example.com/      show the route and the real server for a URL, and why
#
# man drover-distributor.yaml describes all keys. The manual is /usr/share/doc/drover/docs/distributor.md.

#distributor: {access_log: /var/log/drover/access.json}

#listeners: [{address: 0.0.0.0, port: 80}]
#pools:
#  - {name: app, port: 8080, checks: [tcp], real_servers: [10.0.0.21, 10.0.0.22]}
#  - {name: static, port: 8080, real_servers: [10.0.0.31]}
#routes:
#  - {path: /static, pool: static}
#  - {pool: app}
