package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/iprange"
)

// Limits of sources.
const (
	MaxSources     = 16
	maxRanges      = 256 // prefixes of one source
	maxSourcedName = 150 // bytes in the name of a service or real server of a source: enough for a namespace, a name and a port
)

// Source permits a program to own VIPs and services, which are stored next to the specification.
type Source struct {
	Name      string
	Addresses []netip.Prefix // the ranges of its VIPs; those of two sources never overlap
	Group     string         // of its VIPs
}

type rawSource struct {
	Name      conf.Value `yaml:"name"`
	Addresses conf.List  `yaml:"addresses"`
	Group     conf.Value `yaml:"group"`
}

var sourceName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// ValidSourceName reports whether name can be the name of a source, and thus of a directory.
func ValidSourceName(name string) bool { return sourceName.MatchString(name) }

// Contains reports whether the source may use an address.
func (s *Source) Contains(a netip.Addr) bool {
	return slices.ContainsFunc(s.Addresses, func(p netip.Prefix) bool { return p.Contains(a) })
}

// Ranges returns the addresses of the source as a list for messages.
func (s *Source) Ranges() string { return s.ranges(netip.Prefix.String) }

func (s *Source) ranges(format func(netip.Prefix) string) string {
	list := make([]string, len(s.Addresses))
	for i, p := range s.Addresses {
		list[i] = format(p)
	}
	return strings.Join(list, ", ")
}

func (s Source) equal(o Source) bool {
	return s.Name == o.Name && s.Group == o.Group && slices.Equal(s.Addresses, o.Addresses)
}

// Source returns the source with a name; nil if there is none.
func (s *Spec) Source(name string) *Source {
	if i := slices.IndexFunc(s.Sources, func(x Source) bool { return x.Name == name }); i >= 0 {
		return &s.Sources[i]
	}
	return nil
}

// InSource reports whether an address belongs to any source.
func (s *Spec) InSource(a netip.Addr) bool {
	return slices.ContainsFunc(s.Sources, func(x Source) bool { return x.Contains(a) })
}

func cloneSources(list []Source) []Source {
	list = slices.Clone(list)
	for i := range list {
		list[i].Addresses = slices.Clone(list[i].Addresses)
	}
	return list
}

func (w *writer) sources(list []Source) {
	if len(list) > 0 {
		w.line(0, "sources:")
	}
	for i := range list {
		s, group := &list[i], ""
		if s.Group != DefaultGroup {
			group = ", group: " + conf.FormatText(s.Group)
		}
		w.line(1, "- {name: %s, addresses: [%s]%s}", conf.FormatText(s.Name), s.ranges(prefix), group)
	}
}

// sources reads the declarations of sources.
func (rd *reader) sources(raw *rawFile) {
	if n := len(raw.Sources.V); n > MaxSources {
		rd.Errorf(raw.Sources.Pos, "sources", "%d are too many: must be at most %d", n, MaxSources)
		return
	}
	for i := range raw.Sources.V {
		v, pos := &raw.Sources.V[i].V, raw.Sources.V[i].Pos
		r := rd.In("%s", label("sources", i, v.Name))
		switch {
		case !r.Required(v.Name, "name", pos):
		case !ValidSourceName(v.Name.Text):
			r.Errorf(v.Name.Pos, "name", "%q must be 1 to 63 lower-case letters, digits, hyphens and underscores, starting with a letter or digit",
				v.Name.Text)
		case rd.file.Spec.Source(v.Name.Text) != nil:
			r.Errorf(v.Name.Pos, "name", "%q is the name of an earlier source", v.Name.Text)
		}
		if n := len(v.Addresses); n == 0 || n > maxRanges {
			r.Errorf(pos, "addresses", "must be a list of 1 to %d addresses or ranges, such as [192.0.2.128/26]", maxRanges)
			continue
		}
		rd.file.Spec.Sources = append(rd.file.Spec.Sources, Source{Name: strings.Clone(v.Name.Text), Group: groupName(r, v.Group)})
		for _, text := range v.Addresses {
			rd.addRange(r, text)
		}
	}
}

// addRange adds a range of addresses to the last source.
func (rd *reader) addRange(r *conf.Reader, v conf.Value) {
	prefixes, err := iprange.Parse(v.Text)
	if err != nil {
		r.Errorf(v.Pos, "addresses", "%v", err)
		return
	}
	all := rd.file.Spec.Sources
	for _, p := range prefixes {
		if err := CheckUnicast(p.Addr()); err != nil {
			r.Errorf(v.Pos, "addresses", "%v", err)
			return
		}
		for i := range all {
			if j := slices.IndexFunc(all[i].Addresses, p.Overlaps); j >= 0 {
				r.Errorf(v.Pos, "addresses", "%s overlaps %s of source %q: each address may be listed once", v.Text, all[i].Addresses[j],
					all[i].Name)
				return
			}
		}
	}
	last := &all[len(all)-1]
	if n := len(last.Addresses) + len(prefixes); n > maxRanges {
		r.Errorf(v.Pos, "addresses", "with %s, the ranges consist of %d prefixes: must be at most %d, so write prefixes instead", v.Text, n,
			maxRanges)
		return
	}
	last.Addresses = append(last.Addresses, prefixes...)
}

// checkSourceGroups returns an error if the group of a source does not exist in the cluster of f.
func (f *File) checkSourceGroups() error {
	for _, s := range f.Spec.Sources {
		if o := f.Cluster; o != nil && !slices.Contains(o.Groups, s.Group) {
			return fmt.Errorf("source %s is in group %q, but the groups of the cluster are: %s", s.Name, s.Group, strings.Join(o.Groups, ", "))
		}
	}
	return nil
}

// nameLimit returns the maximum length of the name of a service or real server.
func (rd *reader) nameLimit() int { return cmp.Or(rd.maxName, maxName) }
