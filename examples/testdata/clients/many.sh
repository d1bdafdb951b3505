#!/bin/bash
# Bans 100,000 prefixes, then 200 addresses one by one, and then the crawlers. It prints the times.
set -eu
awk 'BEGIN { for (i = 0; i < 100000; i++) printf "%d.%d.%d.0/%d\n", 11 + i % 80, i / 80 % 250, i / 20000 * 2, 24 + i % 9 }' >many.txt
TIMEFORMAT='100,000 prefixes: %R s'
time drover ban -f many.txt --list many
TIMEFORMAT='200 bans: %R s'
time seq -f 192.0.2.%g 200 | xargs -P 4 -n 1 drover ban >/dev/null
TIMEFORMAT='one more: %R s'
time drover ban 203.0.113.0/24
