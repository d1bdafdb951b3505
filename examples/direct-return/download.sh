#!/bin/sh
# download.sh NAME BYTES MIN MAX: runs three downloads at once, prints their total rate, and fails unless it is between MIN and MAX kbit/s.
for _ in 1 2 3; do
	curl --silent --insecure --noproxy '*' --max-time 10 --resolve "$1:443:10.0.0.100" --range "0-$(($2 - 1))" --output /dev/null \
		--write-out '%{size_download} %{time_total}\n' "https://$1/file" &
done | awk -v size="$2" -v min="$3" -v max="$4" '
	{ bytes += $1; if ($2 > seconds) seconds = $2 }
	END {
		rate = bytes * 8 / seconds / 1000
		printf "%d bytes at %d kbit/s\n", bytes, rate
		exit !(bytes == 3 * size && rate >= min && rate <= max)
	}'
