#!/bin/sh
# firing.sh JOB [ALERT...] prints the alerts that fire for a job. It succeeds if they include all ALERTs; without any, if none fires although
# Prometheus scrapes the job.
query() { curl -sfg -m 5 --data-urlencode "query=$1" http://127.0.0.1:9090/api/v1/query; }
job=drover-$1; shift
firing=$(query "ALERTS{job=\"$job\",alertstate=\"firing\"}" | grep -o 'Drover[A-Za-z]*' | sort -u)
echo $firing
[ $# -gt 0 ] || { [ -z "$firing" ] && query "min(up{job=\"$job\"}) == 1" | grep -q '"value"'; } || exit 1
for alert; do echo "$firing" | grep -qx "$alert" || exit 1; done
