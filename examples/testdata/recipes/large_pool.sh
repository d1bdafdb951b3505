# Two directors and an agent with 1,250 VIPs. If $3 is not empty, it has the programs of the second director.
. "$2/machines.sh"
count=1250 director=5
ip route add 10.1.0.0/16 dev lan
cd $WORK
drover keys generate key

# start runs a daemon on a machine, with the settings on standard input. All share one slow CPU, so the lease is long.
start() {
	cat >"$1.yaml"
	cat >>"$1.yaml" <<-END
		cluster: {name: n$1, key_file: key, lease: 10s, voters: [{name: n5, address: 10.0.0.5}, {name: n6, address: 10.0.0.6},
		  {name: n11, address: 10.0.0.11, director: false}]}
	END
	on "$1" "$2 --config $WORK/$1.yaml" >"$1.log" 2>&1 &
}

has_member() { on "$1" "cat /proc/net/ip_vs" | grep -c '0A00000B:0050 *Route *[1-9]' | grep -x $count; }

awk -v n=$count 'function vip(i) { return "10.1." int(i / 250) "." 1 + i % 250 }
	BEGIN {
		print "director: {interface: eth0}\nvips:"
		for (i = 0; i < n; i++) print "  - " vip(i)
		print "services:"
		for (i = 0; i < n; i++) print "  - {address: " vip(i) ", port: 80, pool: web" (i < 30 ? ", checks: {type: tcp, path: rip, interval: 10s, timeout: 9s}" : "") "}"
	}' >site.yaml
echo 'pool: web' >member.yaml
for host in 5 6 11; do machine $host; done
start 5 "$1/drover-director" <site.yaml
start 6 "${3:-$1}/drover-director" <site.yaml
start 11 "$1/drover-realserver" <member.yaml
for number in 5 6; do
	eventually has_member $number
	echo "n$number has the member in $count services"
done
for vip in 10.1.0.1 10.1.4.250; do eventually serves http://$vip 11; done

# The 30 services with checks do not fit into a heartbeat.
eventually on 5 drover promote n5
on 11 systemctl disable --now nginx
eventually on 5 "drover status -o json | grep -o 'its agent reports that no process listens on TCP 10.1.0.30:80'"
