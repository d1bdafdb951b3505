# Machines and a client for the scripts in this directory. $1 is the directory of the programs, and $2 this directory.
set -eu
export WORK=/run/recipes FILES="$2" PATH="$2/bin:$1:$PATH:/usr/sbin:/sbin" no_proxy='*'
mkdir -p $WORK
trap '[ $? = 0 ] || { on "${director:-11}" drover status -o wide || true; tail -n 10 $WORK/*.log; }' EXIT

# Directors have a high priority. In a cgroup, they leave CPU time to the kernel, which runs modprobe for their first service.
mount -t cgroup2 none /sys/fs/cgroup
echo +cpu >/sys/fs/cgroup/cgroup.subtree_control
mkdir /sys/fs/cgroup/machines
echo 0 >/sys/fs/cgroup/machines/cgroup.procs

on() { host=$1 && shift && ssh "root@10.0.0.$host" "$@"; }

eventually() {
	end=$(($(date +%s) + 90))
	until "$@" >$WORK/last 2>&1; do
		[ "$(date +%s)" -lt $end ] || { echo "not true after 90 s: $*" && cat $WORK/last && exit 1; }
		sleep 0.5
	done
}

# machine starts a host with an empty disk and a web server. /run is private, except for $WORK.
machine() {
	address=10.0.0.$1
	rm -rf "${WORK:?}/$address"
	for dir in etc/drover home run/drover run/recipes; do mkdir -p "$WORK/$address/$dir"; done
	unshare --net --mount --uts sh -ec "cd $WORK/$address; hostname $address
		mount -t tmpfs none /var/lib; mkdir /var/lib/drover
		mkdir lower; mount --bind /etc lower; mount -t tmpfs none /etc; ln -s \$PWD/lower/* /etc/; rm -f /etc/drover
		mkdir /etc/drover; mount --bind etc/drover /etc/drover
		mount --rbind $WORK run/recipes; mount --rbind run /run
		echo \$\$ >pid; exec sleep infinity" &
	eventually test -s "$WORK/$address/pid"
	ip link add "m$1" type veth peer name eth0 netns "$(cat "$WORK/$address/pid")"
	ip link set "m$1" master lan up
	on "$1" "ip link set lo up; ip address add $address/24 dev eth0; ip link set eth0 up; systemctl enable --now nginx"
}

# serves succeeds if exactly the given machines respond at a URL, and no request fails.
serves() {
	url=$1 && shift
	set -- "$(printf '10.0.0.%s\n' "$@")"
	got=$(curl -sS --max-time 5 --fail-early --cacert $WORK/site.pem -H 'Connection: close' "$url/?[1-24]") || return
	echo "$got" | sort | uniq -c
	[ "$(echo "$got" | sort -u)" = "$1" ]
}

# start_client sends requests to a URL in the background. stop_client fails if one of them has failed.
start_client() {
	rm -f $WORK/stop
	(while [ ! -e $WORK/stop ]; do curl -fsS --max-time 10 -o /dev/null "$1" || exit; sleep 0.2; done) &
	client=$!
}
stop_client() { touch $WORK/stop && wait $client; }

ip link add lan address 02:00:00:00:00:01 type bridge
ip address add 10.0.0.1/24 dev lan
ip link set lan up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -addext subjectAltName=IP:10.0.0.100 \
	-out $WORK/site.pem -keyout $WORK/site.key
