# Two directors with 150 anycast services of 32 real servers, of which one was added later. A director then starts with an empty table.
. "$2/machines.sh"
programs=$1 director=5
cd $WORK
drover keys generate key

site() {
	echo 'vips:'
	seq -f '  - {address: 198.51.100.%g, announce: none}' 150
	echo 'services:'
	seq -f "  - {address: 198.51.100.%g, port: 80, real_servers: [$1]}" 150
}

# All machines share one slow CPU, so the lease is long.
start() {
	cat >"$1.yaml" <<-END
		${3:-}
		cluster: {name: n$1, key_file: key, lease: 5s, voters: [{name: n5, address: 10.0.0.5}, {name: n6, address: 10.0.0.6},
		  {name: n11, address: 10.0.0.11, director: false}]}
	END
	on "$1" "echo \$\$ >$WORK/$1.pid; exec $programs/drover-$2 --config $WORK/$1.yaml" >"$1.log" 2>&1 &
}
start_director() { start "$1" director 'director: {interface: eth0}'; }

# table prints each service in one line, with its real servers in the kernel's order.
table() { on "$1" "cat /proc/net/ip_vs" | awk '$1 == "TCP" { print "" } { printf "%s ", $2 }' | grep ^C6 | sort; }
has_servers() { table "$1" | wc -w | grep -x $((150 * ($2 + 1))); }
same_tables() { table 6 | cmp - reference; }

servers=$(seq -s, -f 10.0.0.%g 101 130),10.0.0.132
site "$servers" >site.yaml
site "$servers,10.0.0.131" >larger.yaml
for number in 5 6 11; do machine $number; done
start 11 realserver
start_director 5
start_director 6
second=$!
eventually on 5 "drover apply $WORK/site.yaml"
for number in 5 6; do eventually has_servers $number 31; done
eventually on 5 "drover apply $WORK/larger.yaml"
for number in 5 6; do eventually has_servers $number 32; done
table 5 >reference
kill "$(cat 6.pid)"
wait $second
start_director 6
eventually same_tables
eventually grep 'same order' 6.log
