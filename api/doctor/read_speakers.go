package doctor

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// speakers maps the process names of other BGP speakers to their products.
var speakers = map[string]string{"bgpd": "FRR", "bird": "bird", "bird6": "bird", "gobgpd": "GoBGP"}

// readSpeakers finds other BGP speakers in this network namespace if this host advertises VIPs.
func readSpeakers(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		if f.Director == nil || f.Director.BGP == nil {
			return nil, nil
		}
		own, err := os.Readlink("/proc/self/ns/net")
		if err != nil {
			return nil, err
		}
		list, err := filepath.Glob("/proc/[0-9]*/comm")
		if err != nil {
			return nil, err
		}
		var found []string
		for _, path := range list {
			b, err := os.ReadFile(path)
			name := speakers[strings.TrimSpace(string(b))]
			if err != nil || name == "" || slices.Contains(found, name) {
				continue
			}
			if ns, err := os.Readlink(filepath.Dir(path) + "/ns/net"); err == nil && ns == own {
				found = append(found, name)
			}
		}
		slices.Sort(found)
		return func(f *Facts) { f.Speakers = found }, nil
	}
}
