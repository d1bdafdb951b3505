#!/bin/sh
# Runs a procedure of docs/operations.md, which is $3, on the cluster of the quick start. $4 is the procedure.
. "$2/machines.sh"
manual=$3 web=http://10.0.0.100

# indented prints the lines of code in the manual that start with a text.
indented() { grep "^    $1" "$manual" || echo false; }

destroy() {
	ip link delete "m$1"
	for pid in $(on "$1" 'cat /run/*.pid') $(cat "$WORK/10.0.0.$1/pid"); do kill -KILL "$pid"; done
}
start() {
	for n in 11 12; do on $n systemctl enable --now drover-director; done
	for n in 11 12 13; do on $n systemctl enable --now drover-realserver; done
}

for n in 11 12 13; do machine $n; done
on 11 "drover init --vip 10.0.0.100 --directors 10.0.0.11,10.0.0.12 --servers 10.0.0.11,10.0.0.12,10.0.0.13 >/dev/null
	sed -i 's/^  voters:/  lease: 3s\n&/' drover-cluster/*/*r.yaml" # for a busy machine
for n in 11 12 13; do on 11 "scp -p drover-cluster/10.0.0.$n/* root@10.0.0.$n:/etc/drover/"; done
start
eventually on 11 drover apply -f /etc/drover/site.yaml
eventually serves $web 11 12 13

case $4 in
backup)
	on 11 "cd $WORK; $(indented 'drover save >')"
	for n in 11 12 13; do
		on $n "mkdir $WORK/backup$n; cd $WORK/backup$n; $(indented 'tar czf etc.tgz')"
		destroy $n
	done
	for n in 11 12 13; do
		machine $n
		on $n "$(grep -o 'tar xzf FILE[^`]*' "$manual" | sed "s,FILE,$WORK/backup$n/etc.tgz,")"
	done
	ip neighbour flush dev lan # the new machines have other MAC addresses
	start
	on 11 "cd $WORK; $(indented 'drover restore')"
	eventually serves $web 11 12 13
	;;
*) exit 2 ;;
esac
