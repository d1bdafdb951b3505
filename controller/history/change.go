package history

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/phrase"
)

// maxNamed limits the objects that one phrase of a summary names.
const maxNamed = 3

// Describe returns a summary of the differences between two versions, and whether they only differ in the drains of commands. past has the
// versions before old. The summary has names but no values, so every role may read it.
func Describe(old, next edit.Document, past Past) (summary string, onlyDrains bool) {
	before, after := old.CommandDrains(), next.CommandDrains()
	started, ended := filter(after, before, sameDrain, false), filter(before, after, sameDrain, false)
	a, b := old.Spec, next.Spec
	if len(started)+len(ended) > 0 {
		a, b = valuesWithout(a, ended, past), valuesWithout(b, started, prepend(old, past))
	}
	var p phrases
	p.compare(a, b)
	onlyDrains = len(p) == 0 && len(started)+len(ended) > 0
	p.add("drain", names(started))
	p.add("undrain", slices.DeleteFunc(EndedDrains(old, next), func(name string) bool { return isRemoved(name, ended, a, b) }))
	if len(p) == 0 {
		return "change the text", onlyDrains
	}
	return strings.Join(p, "; "), onlyDrains
}

// isRemoved reports whether the drain of a real server has ended because a lists the server, and b does not.
func isRemoved(name string, ended []edit.CommandDrain, a, b *spec.Spec) bool {
	return !slices.ContainsFunc(ended, func(d edit.CommandDrain) bool {
		if d.Name != name || d.Service == nil {
			return d.Name == name
		}
		_, i := find(a, d)
		_, j := find(b, d)
		return i < 0 || j >= 0
	})
}

func valuesWithout(s *spec.Spec, list []edit.CommandDrain, past Past) *spec.Spec {
	out := s.Clone()
	_ = endDrains(list, past)(&out) // it never fails
	return &out
}

func prepend(doc edit.Document, past Past) Past {
	return func(yield func(edit.Document) bool) {
		if yield(doc) {
			past(yield)
		}
	}
}

// phrases are the parts of a summary.
type phrases []string

// add adds a phrase about objects, if there are any.
func (p *phrases) add(verb string, objects []string) {
	if len(objects) > 0 {
		*p = append(*p, verb+" "+phrase.List(objects, maxNamed))
	}
}

// addList adds the objects of a kind that were added, removed or changed.
func (p *phrases) addList(kind string, d difference) {
	p.add("add "+kind, d.added)
	p.add("remove "+kind, d.removed)
	p.add("change "+kind, d.changed)
}

func (p *phrases) compare(old, next *spec.Spec) {
	if old.Equal(next) {
		return
	}
	p.compareServices(old.Services, next.Services)
	a, b := &old.Distribution, &next.Distribution
	p.addList("pool", compareLists(poolsOf(a), poolsOf(b), func(x *namedText) string { return x.name },
		func(x, y *namedText) bool { return x.text == y.text }))
	if !slices.Equal(a.Listeners, b.Listeners) {
		*p = append(*p, "change listeners")
	}
	if !slices.Equal(a.Routes, b.Routes) {
		*p = append(*p, "change routes")
	}
	drained := compareLists(a.Drained, b.Drained, func(x *string) string { return *x }, func(_, _ *string) bool { return true })
	p.add("drain", drained.added)
	p.add("undrain", drained.removed)
	p.addList("VIP", compareLists(old.VIPs, next.VIPs, func(v *spec.VIP) string { return v.Prefix.Addr().String() },
		func(x, y *spec.VIP) bool {
			return (&spec.Spec{VIPs: []spec.VIP{*x}}).Equal(&spec.Spec{VIPs: []spec.VIP{*y}})
		}))
	if len(*p) == 0 {
		*p = append(*p, "change settings")
	}
}

// compareServices names the real servers if nothing else has changed in a single service.
func (p *phrases) compareServices(old, next []spec.Service) {
	d := compareLists(old, next, func(s *spec.Service) string { return s.Name }, (*spec.Service).Equal)
	if len(d.changed) == 1 {
		named := func(s spec.Service) bool { return s.Name == d.changed[0] }
		a, b := old[slices.IndexFunc(old, named)], next[slices.IndexFunc(next, named)]
		servers := compareLists(a.RealServers, b.RealServers, func(r *spec.RealServer) string { return a.Name + "/" + r.Name },
			func(x, y *spec.RealServer) bool { return *x == *y })
		a.RealServers, b.RealServers = nil, nil
		if a.Equal(&b) && len(servers.added)+len(servers.removed)+len(servers.changed) > 0 {
			d.changed = nil
			p.addList("server", servers)
		}
	}
	p.addList("service", d)
}

type namedText struct{ name, text string }

func poolsOf(d *spec.Distribution) (out []namedText) {
	pools := d.PoolConfigs()
	for i := range min(len(pools), len(d.Pools)) {
		out = append(out, namedText{pools[i].Name, d.Pools[i]})
	}
	return out
}

// difference has the names of the elements in which two lists differ.
type difference struct{ added, removed, changed []string }

func compareLists[T any](old, next []T, name func(*T) string, equal func(a, b *T) bool) (d difference) {
	left := make(map[string]*T, len(old))
	for i := range old {
		left[name(&old[i])] = &old[i]
	}
	for i := range next {
		key := name(&next[i])
		if was := left[key]; was == nil {
			d.added = append(d.added, key)
		} else if !equal(was, &next[i]) {
			d.changed = append(d.changed, key)
		}
		delete(left, key)
	}
	for i := range old {
		if key := name(&old[i]); left[key] != nil {
			d.removed = append(d.removed, key)
		}
	}
	return d
}
