#!/bin/sh
# Runs the quick start and the recipes of the manual as root in the lab's kernel, and checks each result from a client.
# $1 is the directory of the programs, $2 this directory, and $3 has a script for each recipe.
. "$2/machines.sh"
recipes=$3

# recipe types a recipe on machine 1. verified restores the specification of the quick start, unless the next recipe builds on this one.
recipe() { current=$1 && on 11 sh -ex "$recipes/$1"; }
verified() {
	eventually on 11 drover status --check
	echo "verified: $current"
	[ "${1-}" = keep ] || on 11 drover apply --end-drains -f /etc/drover/site.yaml
}

for n in 11 12 13 14 15; do machine $n; done

while read -r command <&3; do
	case $command in
	apt*) ;;
	"drover init"*)
		on 11 "$command"
		for n in 11 12 13; do on 11 "scp -p drover-cluster/10.0.0.$n/* root@10.0.0.$n:/etc/drover/"; done
		;;
	*drover-realserver) for n in 11 12 13; do on $n "$command"; done ;;
	*drover-director) for n in 11 12; do on $n "$command"; done ;;
	*) on 11 "$command" ;;
	esac
done 3<"$recipes/quick-start"
web=http://10.0.0.100
eventually serves $web 11 12 13

recipe add-a-server
eventually serves $web 11 12 13 14
verified

recipe remove-a-server
eventually serves $web 11 12 13
verified

recipe add-a-service
eventually serves $web:8080 11 12 13
verified

recipe add-a-vip
eventually serves http://10.0.0.101 11 12 13
verified keep

recipe change-or-remove-a-vip
for n in 11 12 13; do eventually on $n '! ip address show | grep 10.0.0.100/'; done
eventually serves http://10.0.0.101 11 12 13
verified
eventually serves $web 11 12 13

recipe change-a-check
eventually on 13 grep -q /health /run/access.log
eventually serves $web 11 12 13
verified keep

recipe roll-back
on 11 'drover diff /etc/drover/site.yaml; drover diff site.yaml'
verified

before=$(for n in 11 12 13; do on $n cat /run/nginx.pid; done)
start_client $web
recipe a-rolling-deployment
stop_client
for n in 11 12 13; do if echo "$before" | grep -x "$(on $n cat /run/nginx.pid)"; then exit 1; fi; done
eventually serves $web 11 12 13
verified

on 12 tar czf - /etc/drover >$WORK/10.0.0.11/home/etc.tgz
ip link delete m12
for pid in $(on 12 'cat /run/*.pid') $(cat $WORK/10.0.0.12/pid); do kill -KILL "$pid"; done
eventually serves $web 11 13
machine 12
recipe replace-a-director
eventually on 11 drover promote director2
on 12 'ip address show dev eth0 | grep 10.0.0.100; drover diff /etc/drover/site.yaml'
eventually serves $web 11 12 13
verified

on 11 cp -p $WORK/site.pem $WORK/site.key .
recipe a-distributor-with-tls-behind-the-directors
eventually serves https://10.0.0.100 11 12 13
on 11 drover server drain web2 --wait 1m
on 11 drover explain https | grep 'web2.*drain'
eventually serves https://10.0.0.100 11 13
on 11 drover server undrain web2
verified keep

recipe real-servers-without-an-agent
eventually serves $web 11 12 13 15
drover arp --hosts 10.0.0.11,10.0.0.12 10.0.0.100
verified keep
