package commands

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
)

// imported reads the result of an import, which replaces the questions about VIPs and services.
func (f *initForm) imported() error {
	for _, flag := range []string{"vip", "floating", "port"} {
		if f.c.IsSet(flag) {
			return fmt.Errorf("--from has the virtual IPs and services: remove --%s", flag)
		}
	}
	name, content, err := readInput(f.c, f.c.String("from"), conf.MaxFileSize)
	if err != nil {
		return err
	}
	f.out.Import, err = initfiles.ParseImport(name, content)
	if err != nil {
		if kind := importer.Detect(strings.Split(string(content), "\n")); kind != "" {
			return fmt.Errorf("%s is a file for %s: --from needs the output of drover import", name, kind)
		}
		return cli.Exit(err, 2) // the usage would hide the cause
	}
	for _, v := range f.out.Import.Spec.VIPs {
		f.out.VIPs = append(f.out.VIPs, v.Prefix.Addr())
		f.out.Interface = cmp.Or(f.out.Interface, v.Interface)
		if f.c.IsSet("interface") && v.Interface != "" && v.Interface != f.out.Interface {
			return fmt.Errorf("%s puts %s on %s: change it there, and remove --interface", name, v.Prefix.Addr(), v.Interface)
		}
	}
	return nil
}

// importedServers reads which of the imported real servers get an agent; by default, none.
func (f *initForm) importedServers() (err error) {
	list, known := splitList(f.c.String("servers")), f.out.Import.Servers()
	switch {
	case isNone(list):
		list = nil
	case slices.Equal(list, []string{"all"}) && len(f.out.Import.Pools()) > 0:
		return fmt.Errorf("--servers all: the file does not name the members of pool %s: list their addresses", f.out.Import.Pools()[0])
	case slices.Equal(list, []string{"all"}):
		list = known
	}
	f.out.Servers, err = initfiles.ParseNodes(list, "server")
	if err != nil {
		return fmt.Errorf("--servers: %w", err)
	}
	isUnlisted := func(n initfiles.Node) bool { return !slices.Contains(known, n.Address.String()) }
	for _, n := range f.out.Servers {
		if isUnlisted(n) && len(f.out.Import.Pools()) == 0 {
			return fmt.Errorf("--servers: the import has no real server %s; for a host that only votes, use --witness", n.Address)
		}
	}
	if pools := f.out.Import.Pools(); len(pools) > 1 && slices.ContainsFunc(f.out.Servers, isUnlisted) {
		return fmt.Errorf("--servers: the file has the pools %s: remove --servers, and add the members of each with drover init --add "+
			"--pool",
			strings.Join(pools, ", "))
	}
	if !f.c.IsSet("mode") && !f.c.IsSet("witness") {
		f.out.Priority = f.out.NeedsWitness()
	}
	return nil
}

// explainMajority describes the failure that keepalived survives, and a cluster by default does not.
func explainMajority(w io.Writer, c *initfiles.Cluster) {
	if c.Import.FromVRRP() && !c.Priority && !c.Keep && len(c.Voters()) > 1 {
		fmt.Fprintf(w, "keepalived serves without a majority, but these directors release the virtual IPs unless %d of the %d voters are up.\n"+
			"With --without-majority keep, the active one continues (without_majority: keep): see docs/guarantees.md#without-a-majority.\n\n",
			len(c.Voters())/2+1, len(c.Voters()))
	}
}

// adoptionCommands returns commands that give a lifetime to the VIPs that may be the active host's only address in their subnet. They would
// otherwise stay there after a failover. The commands do no harm to a VIP that the director already renews.
func adoptionCommands(c *initfiles.Cluster) (out []string) {
	for _, v := range c.Import.Spec.VIPs {
		if !v.Prefix.IsSingleIP() && !v.Prefix.Contains(c.Directors[0].Address) {
			link := quoting.Shell(cmp.Or(v.Interface, c.Interface))
			out = append(out, fmt.Sprintf("ip address change %s dev %s valid_lft 60 preferred_lft 0", v.Prefix, link))
		}
	}
	return out
}

// proveTakeover is the step before the old load balancer stops.
const proveTakeover = "drover plan --takeover -f /etc/drover/site.yaml"

// explainTakeover lists the commands that replace a running keepalived, and those that restore it.
func explainTakeover(w io.Writer, dir string, c *initfiles.Cluster, hosts []initfiles.Host) {
	var b strings.Builder
	steps, active := 0, c.Directors[0]
	step := func(text string, nodes []initfiles.Node, commands ...string) {
		if len(nodes) > 0 {
			steps++
			fmt.Fprintf(&b, "\n# %d. %s\n", steps, text)
		}
		for _, n := range nodes {
			for _, command := range commands {
				b.WriteString(commandOn(n.Address, command) + "\n")
			}
		}
	}
	fmt.Fprintf(&b, "Wrote the files of %s to %s. All directors use the imported interfaces and scripts.\n"+
		"These steps replace keepalived, which must be active on %s. Run them as root, and stop if one fails.\n",
		phrase.Plural(len(hosts), "host"), dir, active.Address)
	step("Install the package on each host, and copy its files.", c.Directors)
	for _, h := range hosts {
		b.WriteString(copyCommand(h, allFiles(dir, h)) + "\n")
	}
	step("Prove on each director that it would serve the same. This runs the checks and trackers, and changes nothing.", c.Directors,
		proveTakeover)
	voters := c.Voters()[len(c.Directors):]
	others := slices.DeleteFunc(slices.Clone(c.Servers), func(n initfiles.Node) bool { return slices.Contains(voters, n) })
	step("Start the agent that votes.", voters, "systemctl enable --now drover-realserver")
	step("Stop keepalived on each standby. Until drover apply, the virtual IPs cannot fail over.", c.Directors[1:],
		"systemctl disable --now keepalived")
	step("Start the directors. They change no address and no service yet.", c.Directors, "systemctl enable --now drover-director")
	step("Repeat this until it reports that "+active.Name+" is active.", c.Directors[:1], "drover promote "+active.Name)
	step("Kill keepalived, so that it leaves its addresses and services for Drover to adopt.", c.Directors[:1],
		"systemctl kill --signal=KILL keepalived", "systemctl disable --now keepalived", "drover apply -f /etc/drover/site.yaml", "drover status")
	if commands := adoptionCommands(c); len(commands) > 0 {
		step("Let the director adopt these too: it leaves a permanent address unchanged if it is the only one in its subnet.",
			c.Directors[:1], commands...)
	}
	step("Start the remaining agents.", others, "systemctl enable --now drover-realserver")
	b.WriteString("\n# The takeover is complete. docs/migrating.md#after-the-takeover has the next steps.\n" +
		"\n# ---- Only to go back to keepalived, which interrupts the service for a few seconds ----\n")
	steps = 0
	step("Stop each standby director.", c.Directors[1:], "systemctl disable --now drover-director")
	step("Keep this order: a director deletes its services when it stops, and keepalived only adds them when it starts.", c.Directors[:1],
		"systemctl disable --now drover-director", "systemctl enable --now keepalived")
	step("Start keepalived on each standby.", c.Directors[1:], "systemctl enable --now keepalived")
	step("Stop the witness.", c.Witnesses, "systemctl disable --now drover-realserver")
	if len(c.Servers) > 0 {
		b.WriteString("\n# Leave the agents of real servers running: a stopped agent removes the virtual IPs that it has added.\n")
	}
	_, _ = io.WriteString(w, b.String())
}
