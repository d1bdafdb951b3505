# The site that "drover init" writes serves downloads and uploads through the shortcut, and Drover counts their packets.
. "$2/machines.sh"
for n in 11 12 13; do machine $n; done
on 11 drover init --vip 10.0.0.100 --directors 10.0.0.11,10.0.0.12 --servers 10.0.0.11,10.0.0.12,10.0.0.13
for n in 11 12 13; do on 11 "scp -p drover-cluster/10.0.0.$n/* root@10.0.0.$n:/etc/drover/"; done
for n in 11 12; do on $n systemctl enable --now drover-director; done
for n in 11 12 13; do on $n systemctl enable --now drover-realserver; done
eventually on 11 drover apply -f /etc/drover/site.yaml
web=http://10.0.0.100
eventually serves $web 11 12 13

cd $WORK
mkdir files
head -c 4000000 /dev/urandom >files/large

# transfer downloads and uploads a file, in some seconds each, and compares the copies.
transfer() {
	curl -fsS --max-time 120 --limit-rate 1M -o "down-$1" $web/files/large &
	curl -fsS --max-time 120 --limit-rate 1M -T files/large "$web/files/up-$1"
	wait $!
	cmp files/large "down-$1" && cmp files/large "files/up-$1"
}
# transfers runs enough at once for each real server.
transfers() {
	jobs=
	for i in 1 2 3; do transfer "$1-$i" & jobs="$jobs $!"; done
	for job in $jobs; do wait "$job"; done
}
# bytes prints what an ipvsadm shows for the service on both directors, because a stall of this machine can move the VIP.
bytes() { for n in 11 12; do on $n "$1 -Ln --stats --exact"; done | awk '$1 == "TCP" { n += $6 } END { printf "%d\n", n }'; }
# During such a move, the former holder's own server gets some packets without IPVS. The shortcut's share is far more than this margin.
uploads_are_counted() { [ "$(bytes 'drover ipvsadm')" -ge $(($1 * 4000000 * 9 / 10)) ]; }

transfers first
# A third of the packets is for the director's own server, and takes no shortcut.
eventually on 12 'drover status | grep -E "shortcut on director[12]: [1-9][0-9]% of the packets"'
eventually uploads_are_counted 3
[ "$(bytes ipvsadm)" -lt "$(bytes 'drover ipvsadm')" ]

transfers restart &
running=$!
# That is how "drover restart" keeps the table and its counters.
for n in 11 12; do
	on $n 'systemctl kill --kill-who=main --signal=KILL drover-director; systemctl restart drover-director'
	eventually serves $web 11 12 13
done
uploads_are_counted 3
wait $running

eventually on 11 drover promote director1
transfers handover &
running=$!
eventually test -s down-handover-1
eventually on 11 drover promote director2
wait $running

# The kernel adds up its counters every 2 s, so the last packets before a reset can appear after it.
counters_are_reset() { on 11 drover zero && [ "$(bytes 'drover ipvsadm')" -lt 100000 ]; }
eventually counters_are_reset
eventually serves $web 11 12 13
