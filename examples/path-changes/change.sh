#!/bin/sh
# change.sh POOL APP applies a specification with these keys for the services of the pool, and for the listed server.
cat >site.yaml <<END
vips: [10.0.0.101, "fd00::101", 10.0.0.102, 10.0.0.254]
services:
  - {name: web4, address: 10.0.0.101, port: 7, pool: web, min_servers: 2, checks: tcp, $1}
  - {name: web6, address: "fd00::101", port: [7, 80], pool: web, $1}
  - {name: app, address: 10.0.0.102, port: 7, scheduler: mh, min_servers: 1, checks: tcp, real_servers: [{address: 10.0.0.21, $2}]}
END
exec drover apply -f site.yaml
