#!/bin/sh
# Runs a procedure of docs/operations.md, which is $3, on the cluster of the quick start. $4 is the procedure.
. "$2/machines.sh"
manual=$3 web=http://10.0.0.100

# quoted prints the drover commands in the paragraph that matches a pattern; indented prints the matching lines of code.
quoted() { sed -n "/$1/,/^\$/p" "$manual" | tr '\n' ' ' | grep -o '`drover [^`]*`' | tr -d '`'; }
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
majority)
	quoted 'If a majority of the voters is lost' >$WORK/commands
	eventually on 11 drover promote director2
	destroy 12
	destroy 13
	eventually sh -c "ip neighbour flush dev lan; ! curl -s --max-time 1 $web" # a cached address would reach web1 directly
	eventually on 11 "$(head -n 1 $WORK/commands)" # rejected until the lease of director2 has expired
	eventually on 11 'ip address show dev eth0 | grep 10.0.0.100/'
	eventually serves $web 11
	on 11 "sed -i '/- {name: \(director2\|web3\),/d' /etc/drover/director.yaml; $(sed -n 2p $WORK/commands)"
	eventually on 11 "$(tail -n +3 $WORK/commands)" # rejected until gossip has noticed the loss
	eventually on 11 drover service edit web -s rr # changes need a majority
	eventually serves $web 11
	;;
downgrade) # $5 has the programs of the previous release
	start_client $web
	on 11 "drover save | sed 's/, other_ports: closed//' | drover apply -f -" # the only key from drover init that the release lacks
	for n in 12 11 13; do
		eventually on 11 'drover status --check && ! drover status | grep behind'
		on $n "PATH=$5:\$PATH; $(quoted '^1\. Install the new package' | head -n 1)"
		on $n "for unit in /run/drover-*.pid; do readlink /proc/\$(cat \$unit)/exe | grep '^$5/'; done"
		eventually serves $web 11 12 13
	done
	stop_client
	eventually on 11 "$5/drover status --check"
	on 11 "$5/drover service edit web -s rr"
	;;
*) exit 2 ;;
esac
