package initfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// Names of files in the directory of a host.
const (
	KeyFile         = "cluster.key"
	directorFile    = "director.yaml"
	agentFile       = "realserver.yaml"
	distributorFile = "distributor.yaml"
)

// existingNode is a node whose file is in the directory of a host.
type existingNode struct {
	dir, file string
	options   *clusterconf.Options // Name is "" if the node uses its host name
	text      string
	pools     []string
	weight    uint32 // of an agent
}

// Set is a directory that drover init has written, possibly with later edits.
type Set struct {
	// CurrentKey is the fingerprint of the key that the cluster uses; "" if unknown. No new host gets another key.
	CurrentKey string

	root     string
	nodes    []*existingNode
	director *existingNode // the source of the voters, the label and the key
	vips     []netip.Addr
	pools    []string       // that site.yaml uses
	listed   []spec.Service // the services of site.yaml that list their real servers
	changed  []Host
}

// ReadSet reads the files of all hosts below root. It fails if one is invalid, as its name and port would be unknown.
func ReadSet(root string) (*Set, error) {
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil, err
	}
	s := &Set{root: root}
	for _, e := range entries {
		if st, err := os.Stat(filepath.Join(root, e.Name())); err != nil || !st.IsDir() {
			continue
		}
		for _, file := range []string{directorFile, agentFile, distributorFile} {
			if err := s.readNode(e.Name(), file); err != nil {
				return nil, err
			}
		}
		s.readSite(e.Name())
	}
	if s.director == nil {
		return nil, fmt.Errorf("%s has no HOST/director.yaml with a cluster: name the directory that drover init has written", root)
	}
	return s, nil
}

func (s *Set) readNode(dir, file string) error {
	path := filepath.Join(s.root, dir, file)
	content, err := textfile.ReadFile(path, conf.MaxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	n := &existingNode{dir: dir, file: file, text: string(content)}
	if err := n.parse(path); err != nil {
		return err
	}
	if n.options == nil {
		n.options = new(clusterconf.Options)
	} else if file == directorFile && s.director == nil {
		s.director = n
	}
	if a, err := netip.ParseAddr(dir); err == nil && !n.options.Address.IsValid() {
		n.options.Address = netip.AddrPortFrom(a, clusterconf.DefaultPort)
	}
	s.nodes = append(s.nodes, n)
	return nil
}

func (n *existingNode) parse(path string) error {
	switch content := []byte(n.text); n.file {
	case directorFile:
		f, err := spec.Parse(path, content)
		if err != nil {
			return err
		}
		n.options = f.Cluster
	case agentFile:
		f, err := agentconf.Parse(path, content)
		if err != nil {
			return err
		}
		n.options, n.pools, n.weight = f.Cluster, f.AllPools(), f.Weight
	default:
		f, err := distconf.Parse(path, content)
		if err != nil {
			return err
		}
		n.options = f.Cluster
	}
	return nil
}

// readSite collects the VIPs and pools of a specification. It may be kept elsewhere, so it is optional.
func (s *Set) readSite(dir string) {
	content, err := textfile.ReadFile(filepath.Join(s.root, dir, "site.yaml"), conf.MaxFileSize)
	if err != nil {
		return
	}
	f, err := spec.ParseSpec("site.yaml", content)
	if err != nil {
		return
	}
	for _, v := range f.Spec.VIPs {
		s.vips = append(s.vips, v.Prefix.Addr())
	}
	for _, service := range f.Spec.Services {
		if len(service.RealServers) > 0 && !slices.ContainsFunc(s.listed, func(o spec.Service) bool { return o.Key == service.Key }) {
			s.listed = append(s.listed, service)
		}
	}
	for pool := range f.Spec.Pools() {
		s.pools = append(s.pools, pool)
	}
	for _, p := range f.Spec.Distribution.PoolConfigs() {
		s.pools = append(s.pools, p.Name)
	}
}

// UsesPool reports whether a site.yaml of the set refers to a pool.
func (s *Set) UsesPool(pool string) bool { return slices.Contains(s.pools, pool) }

// find returns the node of a host that has a file, or any file if file is ""; nil if there is none.
func (s *Set) find(host netip.Addr, file string) *existingNode {
	for _, n := range s.nodes {
		if (n.options.Address.Addr() == host || n.dir == host.String()) && (file == "" || n.file == file) {
			return n
		}
	}
	return nil
}

// members returns the names and gossip addresses that are in use, even by voters whose files are elsewhere.
func (s *Set) members() []clusterconf.Voter {
	out := slices.Clone(s.director.options.Voters)
	for _, n := range s.nodes {
		out = append(out, clusterconf.Voter{Name: n.options.Name, Address: n.options.Address})
	}
	return out
}

func (s *Set) nameInUse(name string) bool {
	return slices.ContainsFunc(s.members(), func(v clusterconf.Voter) bool { return v.Name == name })
}

// freeAddress returns the first gossip address of a host, from port on, that no node uses.
func (s *Set) freeAddress(host netip.Addr, port uint16) netip.AddrPort {
	used := s.members()
	for ; ; port++ {
		at := netip.AddrPortFrom(host, port)
		if !slices.ContainsFunc(used, func(v clusterconf.Voter) bool { return v.Address == at }) {
			return at
		}
	}
}
