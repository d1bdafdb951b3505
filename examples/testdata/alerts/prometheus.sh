#!/bin/sh
# Runs Prometheus with the packaged alerts. Only their times are shortened, so that the lab takes minutes instead of hours.
sed -E 's/^( +for:) .*/\1 2s/; s/\[(5|15)m\]/[1m]/g' drover.rules.yaml >/run/rules.yaml
exec prometheus --config.file=prometheus.yaml --storage.tsdb.path=/run/prometheus --web.listen-address=127.0.0.1:9090 --log.level=warn
