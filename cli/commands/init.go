package commands

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/quoting"
)

func initCommand() *cli.Command {
	return &cli.Command{
		Name: "init", Usage: "write the files of a new cluster, or add hosts to them",
		UsageText: "drover init [--vip LIST --directors LIST --servers LIST] [--port PORT] [--protocol PROTOCOL] [--pool NAME] [DIR]\n" +
			"drover init --floating [--vip LIST --directors LIST --port PORT] [DIR]\n" +
			"drover init --from FILE --directors LIST [--servers all|LIST] [--witness ADDRESS] [DIR]\n" +
			"drover init --add [--servers LIST] [--pool LIST | --services LIST] [--distributors LIST] [DIR]",
		Description: "Asks for missing addresses. The files go to DIR/ADDRESS for each host, with the key of the cluster, ready to\n" +
			"copy to /etc/drover there. DIR must not exist; the default is drover-cluster. Nothing else is changed.\n\n" +
			"The usual --port of DNS, SMTP, IMAP, LDAP, SSH, MySQL, PostgreSQL, Redis, syslog, NTP, RADIUS, SIP, OpenVPN or WireGuard\n" +
			"selects the protocols, the check and the scheduler from docs/recipes.md. Several servers of a database other than Redis\n" +
			"need --writes.\n\n" +
			"With --from, list the director that is active now first. Only the real servers in --servers get an agent. Two directors without\n" +
			"an agent or a witness on a third host get mode: priority.\n\n" +
			"With --add, DIR must exist, and only the files of the named hosts change. An agent that such a host has joins the new pools.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "vip", Usage: "virtual IPs that clients connect to: `LIST` of unused addresses"},
			&cli.StringFlag{Name: "directors", Usage: "hosts that share the virtual IPs: `LIST` of ADDRESS or NAME=ADDRESS"},
			&cli.StringFlag{Name: "servers", Usage: "real servers: `LIST` of ADDRESS or NAME=ADDRESS; a director's host may be one, too"},
			&cli.StringFlag{Name: "from", TakesFile: true, Usage: "use the output of drover import in `FILE`; - is standard input"},
			&cli.BoolFlag{Name: "floating", Usage: "only keep the virtual IPs on one of the directors, without real servers and IPVS"},
			&cli.StringFlag{Name: "mode", Value: "lease",
				Usage: "`MODE` of the election: lease, or priority for two hosts without a witness, where a partition gives two holders"},
			&cli.StringFlag{Name: "witness", Usage: "`ADDRESS` of a host that only votes, if two directors have no real server on a third host"},
			&cli.StringFlag{Name: "without-majority", Value: "release",
				Usage: "`ACTION` of an active director without a majority: release the virtual IPs, or keep them and risk two holders"},
			&cli.UintFlag{Name: "port", Value: 80,
				Usage: "`PORT` of the service, 1 to 65535; with --floating, a port that the holder should have open, without a default"},
			&cli.StringFlag{Name: "protocol", Usage: "`PROTOCOL` of the service: tcp or udp (default: the usual ones of the port, otherwise tcp)"},
			&cli.StringFlag{Name: "writes",
				Usage: "`SERVERS` of a database that get clients: one, which is the first or the primary of Redis, or all if each accepts writes"},
			&cli.StringFlag{Name: "interface",
				Usage: "`NAME` of the directors' interface for the VIPs (default: the one with their subnet if a director runs here, or eth0)"},
			&cli.BoolFlag{Name: "add", Usage: "add --servers and --distributors to the existing files in DIR"},
			&cli.StringFlag{Name: "pool", Value: "web", Usage: "name of the pool and its service; with --add, a `LIST` of pools for the servers"},
			&cli.StringFlag{Name: "services", Usage: "with --add: `LIST` of services for the real servers, if these have no pool"},
			&cli.StringFlag{Name: "distributors", Usage: "with --add: hosts for distributors: `LIST` of ADDRESS or NAME=ADDRESS"},
			resultFlag,
		},
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return cmdline.UsageErrorf(c, "unexpected argument %q", c.Args().Get(1))
			}
			if err := checkResultFormat(c); err != nil {
				return err
			}
			dir := c.Args().First()
			if dir == "" {
				dir = "drover-cluster"
			}
			if c.Bool("add") {
				return addHosts(c, dir)
			}
			if _, err := os.Lstat(dir); err == nil {
				return fmt.Errorf("%s already exists: name another directory, or add hosts to it with --add", dir)
			}
			cluster, err := askForCluster(c)
			if _, ofFile := errors.AsType[cli.ExitCoder](err); ofFile {
				return err
			}
			if err != nil {
				return cmdline.UsageErrorf(c, "%v", err)
			}
			network := readHostNetwork()
			warning := network.chooseInterfaces(cluster)
			network.addPrefixLengths(cluster)
			if err := cluster.CheckPair(); err != nil {
				return cli.Exit(fmt.Errorf("init: %w", err), 2) // the usage would hide the advice
			}
			if err := cluster.Validate(); err != nil {
				return cmdline.UsageErrorf(c, "%v", err)
			}
			key, err := keyring.Generate()
			if err != nil {
				return err
			}
			hosts := cluster.Hosts(key)
			if err := writeHosts(dir, hosts); err != nil {
				return err
			}
			if cluster.Priority {
				fmt.Fprintln(c.App.ErrWriter, "WARNING: with mode: priority, a partition gives two holders: "+
					"if the directors cannot reach each other, "+
					"both hold the virtual IPs. A witness on a third host prevents that.")
			}
			if warning != "" {
				fmt.Fprintln(textWriter(c), "WARNING:", warning)
			}
			if advice := cluster.Advice(); advice != "" {
				fmt.Fprintf(textWriter(c), "%s\n\n", advice)
			}
			if cluster.Import != nil {
				for _, text := range cluster.Import.Warnings(cluster) {
					_, _ = fmt.Fprintln(c.App.ErrWriter, "WARNING:", text)
				}
				explainMajority(textWriter(c), cluster)
			}
			if wantsJSON(c) {
				return reportHosts(c.App.Writer, dir, hosts)
			}
			explainHosts(c.App.Writer, dir, cluster, hosts)
			return nil
		},
	}
}

// localAddresses returns the addresses of this host and their interfaces.
func localAddresses() map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	interfaces, _ := net.Interfaces() // without a list, the host has no known address
	for _, i := range interfaces {
		addresses, _ := hostaddr.Of(&i)
		for _, p := range addresses {
			out[p.Addr()] = i.Name
		}
	}
	return out
}

// writeHosts writes a directory for each host, or nothing: an interrupted run only leaves a temporary directory.
func writeHosts(dir string, hosts []initfiles.Host) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	removeInterrupted(filepath.Dir(dir))
	unfinished, err := os.MkdirTemp(filepath.Dir(dir), ".drover-init-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(unfinished)
	for _, h := range hosts {
		of := filepath.Join(unfinished, h.Address.String())
		if err := os.Mkdir(of, 0o700); err != nil {
			return err
		}
		for name, text := range h.Files {
			if err := os.WriteFile(filepath.Join(of, name), []byte(text), modeOf(h, name)); err != nil {
				return err
			}
		}
	}
	return os.Rename(unfinished, dir)
}

func modeOf(h initfiles.Host, file string) os.FileMode {
	if file == initfiles.KeyFile || h.Private {
		return 0o600
	}
	return 0o644
}

// removeInterrupted removes the temporary directories of earlier runs that were killed, as they contain cluster keys. Writing one takes less than a second.
func removeInterrupted(dir string) {
	list, _ := filepath.Glob(filepath.Join(dir, ".drover-init-*")) // only fails for malformed patterns
	for _, path := range list {
		if st, err := os.Lstat(path); err == nil && st.IsDir() && time.Since(st.ModTime()) > time.Minute {
			_ = os.RemoveAll(path)
		}
	}
}

// writtenHost is a host in the JSON of drover init.
type writtenHost struct {
	Address netip.Addr `json:"address"`
	Nodes   []string   `json:"nodes"`
	Daemons []string   `json:"daemons"`
	Files   []string   `json:"files"`
	Restart bool       `json:"restart_agent,omitempty"`
}

// reportHosts prints the written files as JSON.
func reportHosts(w io.Writer, dir string, hosts []initfiles.Host) error {
	report, list := newChangeReport(""), []writtenHost{}
	for _, h := range hosts {
		x := writtenHost{Address: h.Address, Nodes: h.Roles, Daemons: append([]string{}, h.Daemons...), Restart: h.Restart}
		for _, name := range output.SortedKeys(h.Files) {
			path := filepath.Join(dir, h.Dir, name)
			x.Files = append(x.Files, path)
			report.add("wrote %s", path)
		}
		list = append(list, x)
	}
	return output.PrintJSON(w, struct {
		changeReport
		Hosts []writtenHost `json:"hosts"`
	}{report, list})
}

// explainHosts lists the files, and the commands that start the cluster.
func explainHosts(w io.Writer, dir string, c *initfiles.Cluster, hosts []initfiles.Host) {
	if c.Import != nil && c.Import.FromVRRP() {
		explainTakeover(w, dir, c, hosts)
		return
	}
	fmt.Fprintf(w, "Wrote the files of %d hosts to %s. Each director.yaml names the interface for the virtual IPs: %s.\n",
		len(hosts), dir, c.Interface)
	for _, vip := range c.VIPs {
		if link := c.VIPInterfaces[vip]; link != "" {
			fmt.Fprintf(w, "site.yaml puts %s on %s, which has its subnet.\n", vip, link)
		}
		if bits, ok := c.Bits[vip]; ok && bits < vip.BitLen() {
			fmt.Fprintf(w, "site.yaml gives %s the prefix length %d, which must match the directors' subnet.\n", vip, bits)
		}
	}
	fmt.Fprintf(w, "\nInstall the package on each host, then copy the files and start the daemons as root:\n\n")
	for _, h := range hosts {
		explainHost(w, h, allFiles(dir, h))
	}
	first := commandPrefix(c.Directors[0].Address)
	what := "services"
	if c.Floating {
		what = "virtual IPs"
	}
	if c.Import != nil {
		_, _ = fmt.Fprint(w, "\nProve on each director that it would serve the same:\n\n")
		for _, d := range c.Directors {
			_, _ = fmt.Fprintln(w, commandOn(d.Address, proveTakeover))
		}
		_, _ = fmt.Fprintln(w, "\nIf that succeeds, stop the program that manages the IPVS table now, on each director.\n"+
			"keepalived and ldirectord delete their services when they stop, so first run: systemctl kill --signal=KILL UNIT")
	}
	fmt.Fprintf(w, "\nThen apply the %s, and check their status:\n\n", what)
	fmt.Fprintf(w, "%sdrover apply -f /etc/drover/site.yaml\n%sdrover status\n", first, first)
}

// commandPrefix returns what precedes a command for a host; "" for this one.
func commandPrefix(a netip.Addr) string {
	if localAddresses()[a] != "" {
		return ""
	}
	return fmt.Sprintf("ssh root@%s ", a)
}

// commandOn returns a command line that runs a command on a host. The shell of that host reads the arguments of ssh a second time.
func commandOn(a netip.Addr, command string) string {
	prefix := commandPrefix(a)
	if prefix != "" && strings.Contains(command, "'") {
		command = quoting.Shell(command)
	}
	return prefix + command
}

// allFiles returns the pattern of a shell for the files of a host.
func allFiles(dir string, h initfiles.Host) string {
	return quoting.ShellPath(filepath.Join(dir, h.Dir)) + "/*"
}

// copyCommand returns the command that copies files, which are words of a shell, to /etc/drover on a host.
func copyCommand(h initfiles.Host, files string) string {
	switch {
	case commandPrefix(h.Address) == "":
		return fmt.Sprintf("cp -p %s /etc/drover/", files)
	case h.Address.Is6():
		return fmt.Sprintf("scp -p %s %s", files, quoting.Shell(fmt.Sprintf("root@[%s]:/etc/drover/", h.Address)))
	}
	return fmt.Sprintf("scp -p %s root@%s:/etc/drover/", files, h.Address)
}

// explainHost lists the commands that copy files to a host, and start its daemons.
func explainHost(w io.Writer, h initfiles.Host, files string) {
	prefix, lines := commandPrefix(h.Address), []string{"# " + strings.Join(h.Roles, ", ")}
	if files != "" {
		lines = append(lines, copyCommand(h, files))
	}
	for _, pool := range h.Joined {
		lines = append(lines, "# This adds "+pool+" to the line with pool. If the file has one pool on each line, add it by hand.",
			commandOn(h.Address, initfiles.JoinCommand(pool)))
	}
	if h.Restart {
		lines = append(lines, prefix+"drover restart realserver")
	}
	if len(h.Daemons) > 0 {
		lines = append(lines, prefix+"systemctl enable --now "+strings.Join(h.Daemons, " "))
	}
	_, _ = fmt.Fprintln(w, strings.Join(lines, "\n"))
}
