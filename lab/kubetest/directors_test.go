//go:build soak

package kubetest

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// directors has the last number of the addresses of each director.
var directors = map[string]int{"d1": 5, "d2": 6}

// startDirectors boots the kernel of the directors, and starts them and their witness. In that kernel, port 1000 runs shell scripts, and
// the ports 1005 and 1006 relay to the sockets of the directors.
func (r *rig) startDirectors() {
	r.shell("%s keys generate %s", droverProgram("drover"), r.path("cluster.key"))
	// The lease is long, so that a busy machine does not cause a failover.
	const cluster = `cluster: {name: %s, key_file: cluster.key, lease: 3s, voters: [{name: d1, address: 10.0.0.5},
  {name: d2, address: 10.0.0.6}, {name: witness, address: 10.0.0.7, director: false}]}`
	script := `ip link add br0 type bridge mcast_snooping 0
ip link set vec0 master br0 up
ip address add 10.0.0.4/24 dev br0
ip link set br0 up
`
	for name, number := range directors {
		r.write(name+".yaml", fmt.Sprintf("director: {interface: eth0, socket: /run/%s/socket}\n"+cluster, name, name))
		script += hostScript(name, number) + r.directorScript(name)
		script += fmt.Sprintf("socat -t 60 TCP-LISTEN:100%d,fork UNIX:/run/%s/socket 2>/dev/null &\n", number, name)
		r.start(name+"-relay", "socat", "-t", "60", "UNIX-LISTEN:"+r.path(name+".sock")+",fork", fmt.Sprint("TCP:10.0.0.4:100", number))
	}
	script += "socat -t 60 TCP-LISTEN:1000,fork EXEC:sh,nofork,stderr\n"
	r.start("kernel", droverProgram("drover"), "lab", "exec", "--tap=tap0", "--timeout=2h", "--share="+r.dir, "sh", r.write("boot", script))
	r.start("witness", on("witness", droverProgram("drover-realserver"), "--state="+r.path("witness/state.json"),
		"--data-dir="+r.path("witness"), "--config="+r.write("witness.yaml", fmt.Sprintf("vips: []\n"+cluster, "witness")))...)
}

// daemonScript returns the commands that start a process on a director, with its output in NAME.log.
func (r *rig) daemonScript(name, director, command string) string {
	return fmt.Sprintf("ip netns exec %s %s </dev/null >>%s 2>&1 &\necho $! >/run/%s.pid\n", director, command, r.path(name+".log"), name)
}

func (r *rig) directorScript(name string) string {
	return "mkdir -p /run/" + name + "\n" + r.daemonScript(name, name, fmt.Sprintf("%s --config %s --state-dir /run/%s --data-dir /var/lib/%s",
		droverProgram("drover-director"), r.path(name+".yaml"), name, name))
}

// guest runs a script in the kernel of the directors, and returns its output.
func (r *rig) guest(script string) string {
	r.Helper()
	out, err := output(script, "socat", "-t", "60", "-", "TCP:10.0.0.4:1000")
	r.must(err)
	return out
}

// killDaemon ends a process of daemonScript with SIGKILL, and waits until it has released its files.
func (r *rig) killDaemon(name string) {
	r.Helper()
	out := r.guest(fmt.Sprintf(`p=$(cat /run/%s.pid); kill -9 $p
		while [ -n "$(ls /proc/$p/task/*/fd/0 2>/dev/null)" ]; do sleep 0.02; done`, name))
	if out != "" {
		r.Fatalf("failed to kill %s: %s", name, out)
	}
}

// drover runs a command against a director, and returns its output even if it fails.
func (r *rig) drover(director, command string, args ...string) string {
	out, _ := output("", append([]string{droverProgram("drover"), command, "--director", r.path(director + ".sock")}, args...)...)
	return out
}

func (r *rig) promote(director string) {
	r.Helper()
	r.await("promote", director+" is (already )?active", func() string { return r.drover(director, "promote", director) })
}

// apply applies a specification, and waits until both directors have it.
func (r *rig) apply(specification string) {
	r.Helper()
	path := r.write("site.yaml", specification)
	r.await("apply", "2 of 2|unchanged", func() string { return r.drover("d1", "apply", "-f", path) })
}

// weights returns the weights in the IPVS table of a director for TCP port 80 of an IPv4 address, in the order of the nodes.
func (r *rig) weights(director, address string) string {
	var rows []string
	found := false
	for line := range strings.Lines(r.guest("ip netns exec " + director + " cat /proc/net/ip_vs")) {
		switch f := strings.Fields(line); {
		case f[0] != "->":
			found = f[0] == "TCP" && f[1] == hexAddress(address)+":0050"
		case found:
			rows = append(rows, f[1]+" "+f[3])
		}
	}
	slices.Sort(rows)
	for i := range rows {
		_, rows[i], _ = strings.Cut(rows[i], " ")
	}
	return strings.Join(rows, " ")
}

func (r *rig) awaitWeights(address, want string) {
	r.Helper()
	r.await("weights of "+address, "^"+want+"$", func() string { return r.weights("d1", address) })
}

// connections returns the rows of the connection table of a director that contain an IPv4 address.
func (r *rig) connections(director, address string) string {
	return r.guest(fmt.Sprintf("ip netns exec %s grep ' %s ' /proc/net/ip_vs_conn", director, hexAddress(address)))
}

// awaitSynchronised waits until a standby knows the connections of startStreams.
func (r *rig) awaitSynchronised(standby, address string, streams *traffic) {
	r.Helper()
	r.await("connections that the standby lacks", `^\[\]$`, func() string {
		table := r.connections(standby, address)
		return fmt.Sprint(slices.DeleteFunc(slices.Clone(streams.ports), func(port int) bool {
			return strings.Contains(table, fmt.Sprintf(" %04X %s ", port, hexAddress(address)))
		}))
	})
}

func hexAddress(address string) string {
	return fmt.Sprintf("%X", netip.MustParseAddr(address).AsSlice())
}
