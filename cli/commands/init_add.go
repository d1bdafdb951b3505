package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
)

// additions are the options of drover init --add.
type additions struct {
	servers, distributors []initfiles.Node
	pools                 []string // of the servers; nil if services list them instead
	services              []string
	defaultPool           bool
	listings              []initfiles.Listing // the result for these services
}

func readAdditions(c *cli.Context) (a additions, err error) {
	onlyNew := []string{"vip", "directors", "floating", "mode", "witness", "port", "protocol", "writes", "interface", "from",
		"without-majority"}
	for _, flag := range onlyNew {
		if c.IsSet(flag) {
			return a, fmt.Errorf("--%s is only for a new cluster: --add takes --servers, --pool, --services and --distributors", flag)
		}
	}
	a.servers, err = initfiles.ParseNodes(splitList(c.String("servers")), "")
	if err != nil {
		return a, fmt.Errorf("--servers: %w", err)
	}
	a.distributors, err = initfiles.ParseNodes(splitList(c.String("distributors")), "")
	if err != nil {
		return a, fmt.Errorf("--distributors: %w", err)
	}
	a.pools, a.defaultPool = splitList(c.String("pool")), !c.IsSet("pool")
	for name := range strings.FieldsFuncSeq(c.String("services"), func(r rune) bool { return r == ',' }) { // names may have spaces
		a.services = append(a.services, strings.TrimSpace(name))
	}
	switch {
	case c.IsSet("services") && (len(a.servers) == 0 || c.IsSet("pool")):
		return a, errors.New("--services needs --servers, and excludes --pool")
	case len(a.servers)+len(a.distributors) == 0:
		return a, errors.New("--add needs --servers or --distributors")
	case len(a.servers) == 0 && c.IsSet("pool"):
		return a, errors.New("--pool needs --servers")
	case len(a.pools) == 0 || slices.ContainsFunc(a.pools, func(p string) bool { return !clusterconf.ValidName(p) }):
		return a, fmt.Errorf("--pool %q: each name must be %s", c.String("pool"), clusterconf.NameRule)
	}
	return a, nil
}

// addHosts adds real servers and distributors to the files in dir.
func addHosts(c *cli.Context, dir string) error {
	a, err := readAdditions(c)
	if err != nil {
		return cmdline.UsageErrorf(c, "%v", err)
	}
	lock, err := os.Open(dir)
	if err != nil {
		return cli.Exit(fmt.Sprintf("%v: name the directory that drover init has written", err), 2)
	}
	defer func() { _ = lock.Close() }()
	// Two commands would choose the same names. Some file systems have no locks.
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("another drover init is changing %s: try again", dir)
	}
	set, err := initfiles.ReadSet(dir)
	if err == nil {
		set.CurrentKey = cmp.Or(runningKey(c, set), set.InstalledKey(installedDir))
		err = a.addTo(set)
	}
	if err != nil {
		return cli.Exit(err, 2)
	}
	if err := updateHosts(dir, set.Changed()); err != nil {
		return fmt.Errorf("%w; repeat the command to write the remaining files", err)
	}
	for _, pool := range a.pools {
		if len(a.servers) > 0 && !set.UsesPool(pool) {
			_, _ = fmt.Fprintf(c.App.ErrWriter, "warning: no site.yaml in %s uses the pool %s; --pool names another one\n", dir, pool)
		}
	}
	defer explainListings(textWriter(c), a.listings)
	if wantsJSON(c) {
		return reportHosts(c.App.Writer, dir, set.Changed())
	}
	explainAdditions(c.App.Writer, dir, set.Changed(), len(a.distributors) > 0 && !set.UsesPool(initfiles.DistributorPool))
	return nil
}

// installedDir has the files of this host's daemons. Tests replace it.
var installedDir = "/etc/drover"

// runningKey returns the fingerprint of the key that this host's director uses; "" if it does not respond, or is not part of the set.
func runningKey(c *cli.Context, set *initfiles.Set) string {
	ctx, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout)
	defer cancel()
	d, err := api.NewClient(cmp.Or(os.Getenv(cmdline.DirectorFlag.EnvVars[0]), spec.DefaultSocket))
	if err != nil {
		return ""
	}
	cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	inSet := slices.ContainsFunc(cluster.Members, func(m api.Member) bool { return set.HasNode(cluster.Label, m.Name, m.Address) })
	if err != nil || !inSet {
		return ""
	}
	nodes, err := api.ChangeKeys.Call(ctx, d, api.Key{Op: "list"})
	if err != nil {
		return ""
	}
	for _, n := range nodes {
		if n.Node == cluster.Node && len(n.Keys) > 0 {
			return n.Keys[0]
		}
	}
	return ""
}

func (a *additions) addServer(set *initfiles.Set, n initfiles.Node) error {
	if a.pools != nil {
		return set.AddServer(n, a.pools)
	}
	listings, err := set.AddListedServer(n, a.services)
	a.listings = append(a.listings, listings...)
	return err
}

func (a *additions) addTo(set *initfiles.Set) error {
	if len(a.services) > 0 || a.defaultPool && !set.UsesPool(a.pools[0]) && set.ListsServers() {
		a.pools = nil
	}
	for _, n := range a.servers {
		if err := a.addServer(set, n); err != nil {
			return err
		}
	}
	for _, n := range a.distributors {
		if err := set.AddDistributor(n); err != nil {
			return err
		}
	}
	return nil
}

// updateHosts writes each file atomically, and the configuration files last: a host that has one is complete.
func updateHosts(dir string, hosts []initfiles.Host) error {
	for _, h := range hosts {
		if err := os.MkdirAll(filepath.Join(dir, h.Dir), 0o700); err != nil {
			return err
		}
		for _, configuration := range []bool{false, true} {
			for _, name := range output.SortedKeys(h.Files) {
				if strings.HasSuffix(name, ".yaml") != configuration {
					continue
				}
				if err := renameio.WriteFile(filepath.Join(dir, h.Dir, name), []byte(h.Files[name]), modeOf(h, name)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

const distributorAdvice = `
To put the distributors behind a virtual IP, add a service with "pool: distributors" to site.yaml. Give it a port that is
free on their hosts, such as 8000. Then add lines such as these, and apply the file:

listeners: [{address: 0.0.0.0, port: 8000}]
pools: [{name: web, port: 80}]
routes: [{pool: web}]
`

// explainAdditions lists the commands that put the written files into effect.
func explainAdditions(w io.Writer, dir string, hosts []initfiles.Host, adviseSite bool) {
	if len(hosts) == 0 {
		_, _ = fmt.Fprintf(w, "unchanged: %s already has these hosts\n", dir)
		return
	}
	_, _ = fmt.Fprintf(w, "Wrote files of %s to %s. If the cluster key has been replaced since, use the current one.\n\n",
		phrase.Plural(len(hosts), "host"), dir)
	_, _ = fmt.Fprint(w, "Install the package on each new host, then copy the files and start the daemons as root:\n\n")
	for _, h := range hosts {
		var files []string
		for _, name := range h.NewFiles() {
			files = append(files, quoting.ShellPath(filepath.Join(dir, h.Dir, name)))
		}
		explainHost(w, h, strings.Join(files, " "))
	}
	if adviseSite {
		_, _ = fmt.Fprint(w, distributorAdvice)
	}
}
