package initfiles

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/textfile"
)

// HasNode reports whether a node belongs to the cluster of the set. address includes the gossip port.
func (s *Set) HasNode(label, name, address string) bool {
	return label == s.director.options.Label &&
		slices.ContainsFunc(s.members(), func(v clusterconf.Voter) bool { return v.Name == name && v.Address.String() == address })
}

// InstalledKey returns the fingerprint of the key that a node of this cluster uses, whose files are in dir; "" if none can be read.
func (s *Set) InstalledKey(dir string) string {
	installed := Set{root: dir}
	for _, file := range []string{directorFile, agentFile, distributorFile} {
		_ = installed.readNode("", file) // another file may be readable
	}
	for _, n := range installed.nodes {
		if !s.HasNode(n.options.Label, n.options.Name, n.options.Address.String()) {
			continue
		}
		if keys, err := keyring.ReadFile(n.options.KeyFile); err == nil && len(keys) > 0 {
			return keyring.Fingerprint(keys[0])
		}
	}
	return ""
}

// checkKey returns an error if the key with which a new node would encrypt, the first in its file, is not the current one.
func (s *Set) checkKey(path string, content []byte) error {
	for line := range strings.Lines(string(textfile.DecodeAny(content))) {
		key, err := keyring.Parse(strings.TrimSpace(line))
		if err != nil {
			continue
		}
		if found := keyring.Fingerprint(key); s.CurrentKey != "" && found != s.CurrentKey {
			return fmt.Errorf("%s has the retired key %s, but the cluster uses %s: replace that file by /etc/drover/cluster.key of a director",
				path, found, s.CurrentKey)
		}
		return nil
	}
	return fmt.Errorf("%s has no key: replace it by /etc/drover/cluster.key of a director", path)
}
