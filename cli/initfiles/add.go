package initfiles

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/textfile"
)

// DistributorPool is the pool of the agents on the hosts of distributors.
const DistributorPool = "distributors"

// distributorPort is the first gossip port of a distributor. It leaves room for a director and an agent on its host.
const distributorPort = agentPort + 1

// Changed returns the hosts with the files that the additions have created or changed. Nothing has been written yet.
func (s *Set) Changed() []Host { return s.changed }

// AddServer adds a real server to pools. If its host has an agent, that one joins them. n.Name may be empty.
func (s *Set) AddServer(n Node, pools []string) error {
	weight, err := s.weightKey(n.Address, pools)
	if err == nil {
		_, err = s.addAgent(n, "web", "pool: "+formatPools(pools)+weight, pools)
	}
	return err
}

// AddDistributor adds a distributor, and adds the agent of its host to [DistributorPool]. n.Name names the agent, and may be empty.
func (s *Set) AddDistributor(n Node) error {
	agent, err := s.addAgent(n, "proxy", "pool: "+DistributorPool, []string{DistributorPool})
	if err != nil || s.find(n.Address, distributorFile) != nil {
		return err
	}
	name := agent.options.Name + "-distributor"
	if !clusterconf.ValidName(name) || s.nameInUse(name) {
		name = s.freeName("distributor")
	}
	_, err = s.addNode(name, s.freeAddress(n.Address, distributorPort), distributorFile, "")
	return err
}

// addAgent creates an agent whose file starts with keys, or adds the existing agent of the host to pools.
func (s *Set) addAgent(n Node, prefix, keys string, pools []string) (*existingNode, error) {
	if slices.Contains(s.vips, n.Address) {
		return nil, fmt.Errorf("%s is a virtual IP: write the address of the host", n.Address)
	}
	if agent := s.find(n.Address, agentFile); agent != nil {
		if n.Name != "" && n.Name != agent.options.Name {
			return nil, fmt.Errorf("%s already has the agent %s: omit the name %s", n.Address, agent.options.Name, n.Name)
		}
		return agent, s.joinPools(agent, n.Address, pools)
	}
	for _, v := range s.director.options.Voters {
		if !v.Director && v.Address.Addr() == n.Address {
			return nil, fmt.Errorf("%s is the host of the voter %s, whose %s is not in %s: copy it there", n.Address, v.Name, agentFile, s.root)
		}
	}
	if n.Name != "" && s.nameInUse(n.Name) {
		return nil, fmt.Errorf("another node is called %s: choose another name for %s", n.Name, n.Address)
	}
	name := cmp.Or(n.Name, s.freeName(prefix))
	return s.addNode(name, s.freeAddress(n.Address, clusterconf.DefaultPort), agentFile, keys+"\n")
}

func (s *Set) freeName(prefix string) string {
	for i := 1; ; i++ {
		if name := fmt.Sprint(prefix, i); !s.nameInUse(name) {
			return name
		}
	}
}

// addNode creates the file of a node without a vote. head precedes its cluster mapping.
func (s *Set) addNode(name string, at netip.AddrPort, file, head string) (*existingNode, error) {
	n := &existingNode{dir: at.Addr().String(), file: file}
	neighbour := s.find(at.Addr(), "")
	if neighbour != nil {
		n.dir = neighbour.dir
	}
	h := s.host(at.Addr(), n.dir)
	keyFile, err := s.provideKey(h, neighbour)
	if err != nil {
		return nil, err
	}
	cluster := s.director.options
	text := fmt.Sprintf("%scluster:\n  name: %s\n  address: %s\n  key_file: %s\n", head, quoting.YAML(name), formatAddress(at),
		quoting.YAML(keyFile))
	if cluster.Label != clusterconf.DefaultLabel {
		text += "  label: " + quoting.YAML(cluster.Label) + "\n"
	}
	var directors []netip.AddrPort
	for _, v := range cluster.Voters {
		if v.Director {
			directors = append(directors, v.Address)
		}
	}
	h.add(name, unitOf(file), file, text+joinLine(directors))
	n.text = h.Files[file]
	if err := n.parse(filepath.Join(s.root, n.dir, file)); err != nil {
		return nil, err
	}
	s.nodes = append(s.nodes, n)
	return n, nil
}

func unitOf(file string) string { return "drover-" + strings.TrimSuffix(file, ".yaml") }

// host returns the changes of a host.
func (s *Set) host(a netip.Addr, dir string) *Host {
	i := slices.IndexFunc(s.changed, func(h Host) bool { return h.Address == a })
	if i < 0 {
		i, s.changed = len(s.changed), append(s.changed, Host{Address: a, Dir: dir, Files: map[string]string{}})
	}
	return &s.changed[i]
}

// keyPath returns the key file of a node as it is written in its file.
func (s *Set) keyPath(n *existingNode) string {
	if rel, err := filepath.Rel(filepath.Join(s.root, n.dir), n.options.KeyFile); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return n.options.KeyFile
}

// provideKey returns the value of key_file for a new node on h, and adds the file unless the host has one.
func (s *Set) provideKey(h *Host, neighbour *existingNode) (string, error) {
	if neighbour != nil && neighbour.options.KeyFile != "" {
		return s.keyPath(neighbour), nil
	}
	path := filepath.Join(s.root, h.Dir, KeyFile)
	if key, err := textfile.ReadFile(path, textfile.MaxFile); !errors.Is(err, os.ErrNotExist) {
		return KeyFile, cmp.Or(err, s.checkKey(path, key))
	}
	// An absolute path is one on the director, whose files are in its directory here.
	name := s.keyPath(s.director)
	if !filepath.IsLocal(name) {
		name = filepath.Base(name)
	}
	path = filepath.Join(s.root, s.director.dir, name)
	key, err := textfile.ReadFile(path, textfile.MaxFile)
	if err != nil {
		return "", fmt.Errorf("a new host needs the key of the cluster: %w; copy it there from a director", err)
	}
	h.Files[KeyFile] = string(key)
	return KeyFile, s.checkKey(path, key)
}

func formatPools(pools []string) string {
	var words []string
	for _, pool := range pools {
		words = append(words, quoting.YAML(pool))
	}
	if len(words) == 1 {
		return words[0]
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// poolForms are the ways to write the key pool, each with the replacement that appends the pool NAME.
var poolForms = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(?m)^(pool:[ \t]*\[[^\]#]*[^\]#\s,])([\s,]*\])`), "${1}, NAME${2}"},
	{regexp.MustCompile(`(?m)^(pool:[ \t]+)([^\s#\[]+)`), "${1}[${2}, NAME]"},
	{regexp.MustCompile(`(?m)^pool:[^\r\n]*(?:(?:\r?\n[ \t]*(?:#[^\r\n]*)?)*(\r?\n[ \t]*- )[^\r\n]*)+`), "${0}${1}NAME"},
}

// joinPools adds pools to the file of an agent, and leaves the rest of its text unchanged.
func (s *Set) joinPools(agent *existingNode, host netip.Addr, pools []string) error {
	for _, pool := range pools {
		if slices.Contains(agent.pools, pool) {
			continue
		}
		want := append(slices.Clone(agent.pools), pool)
		text, ok := withPool(agent.text, want)
		if !ok {
			return fmt.Errorf("cannot edit %s: write pool: %s there, in place of any vips, and repeat the command",
				filepath.Join(s.root, agent.dir, agentFile), formatPools(want))
		}
		agent.text, agent.pools = text, want
		h := s.host(host, agent.dir)
		if _, known := h.Files[agentFile]; !known {
			h.Roles, h.Restart = append(h.Roles, agent.options.Name), true
		}
		if h.Restart {
			h.Joined = append(h.Joined, pool)
		}
		h.Files[agentFile] = text
	}
	return nil
}

// JoinCommand returns a command that adds a pool to the file of a host's agent, if that has its pools on one line, and lacks it. The rest
// of the file stays as it is there.
func JoinCommand(pool string) string {
	script := fmt.Sprintf(`/^pool:[^#]*[][ ,"]%s([], "]|$)/!s/^pool: *\[?([^]#[]*[^]#[ ,])([ ,]*\])?/pool: [\1, %s]/`,
		pool, quoting.YAML(pool))
	return "sed -i -E " + quoting.Shell(script) + " /etc/drover/" + agentFile
}

// NewFiles returns the sorted names of the files that the host does not have yet.
func (h *Host) NewFiles() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.Files)), func(name string) bool { return h.Restart && name == agentFile })
}

// withPool appends the last of pools to the key pool, and verifies the result.
func withPool(text string, pools []string) (string, bool) {
	text = string(textfile.DecodeAny([]byte(text)))
	for _, form := range poolForms {
		edited := form.pattern.ReplaceAllString(text, strings.Replace(form.replacement, "NAME", quoting.YAML(pools[len(pools)-1]), 1))
		if c, err := agentconf.Parse(agentFile, []byte(edited)); err == nil && slices.Equal(c.AllPools(), pools) {
			return edited, true
		}
	}
	return "", false
}
