package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/ipvs"
)

// Paths returns the specification that the controller has accepted, and its changes of path in progress. It does not block.
func (c *Controller) Paths() (*spec.Spec, []directorstatus.PathStatus) {
	return c.table.publishedPaths()
}

func (t *table) publishedPaths() (*spec.Spec, []directorstatus.PathStatus) {
	p := t.published.Load()
	return p.spec, slices.Clone(p.paths)
}

// statusOf returns the changes of path by service, in the order of the file, and by server.
func (t *table) statusOf(p paths) (out []directorstatus.PathStatus) {
	for i := 0; i < len(t.file.Spec.Services) && len(p) > 0; i++ {
		s := &t.file.Spec.Services[i]
		changes := p[s.Key]
		if changes == nil {
			continue
		}
		servers := make(map[ipvs.DestKey]*spec.RealServer, len(s.RealServers))
		for j := range s.RealServers {
			r := &s.RealServers[j]
			servers[r.DestKey], servers[changes.InUse(&r.Destination).DestKey] = r, r
		}
		for _, k := range slices.SortedFunc(maps.Keys(changes), ipvs.DestKey.Compare) {
			r := cmp.Or(servers[k], &spec.RealServer{Name: k.Addr.String(), Destination: ipvs.Destination{DestKey: k}})
			for _, c := range changes[k] {
				x := directorstatus.PathStatus{Service: s.Key.String(), Name: s.Name, Server: r.DestKey.String(), ServerName: r.Name, Key: s.Key,
					Old:  c.From,
					From: spec.DescribePath(&c.From), To: spec.DescribePath(&c.To), Switched: c.Step != health.PathProbing, Failure: c.Failure}
				if old := t.oldPaths.all[oldPathKey{s.Key, c.From}]; old != nil && x.Switched {
					x.Connections, x.Waits = old.open, t.slowReading(oldPathTimeout)
				}
				out = append(out, x)
			}
		}
	}
	return out
}

// logPaths logs the steps from the current changes of path to next.
func (t *table) logPaths(next paths) {
	type key struct {
		oldPathKey
		switched bool
	}
	before := make(map[key]directorstatus.PathStatus)
	for _, x := range t.statusOf(t.paths) {
		before[key{oldPathKey{x.Key, x.Old}, x.Switched}] = x
	}
	for _, x := range t.statusOf(next) {
		k := key{oldPathKey{x.Key, x.Old}, x.Switched}
		last, known := before[k]
		delete(before, k)
		log := t.log.With("service", x.Name, "server", x.ServerName, "from", x.From, "to", x.To)
		switch {
		case x.Failure != "" && last.Failure == "":
			log.Warn("real server stays on its old path, because a probe of the new one has failed", "error", x.Failure)
		case !known && x.Switched:
			log.Info("switching a real server to its new path")
		case !known:
			log.Info("probing the new path of a real server")
		}
	}
	for _, x := range before {
		if x.Switched {
			t.log.Info("removing the old path of a real server", "service", x.Name, "server", x.ServerName, "path", x.From)
		}
	}
}

// saved returns the changes for the state file.
func (p paths) saved() (out []owned.Path) {
	for service, changes := range p {
		for c := range changes.All() {
			out = append(out, owned.Path{Service: service, From: c.From, To: c.To, Switched: c.Step != health.PathProbing})
		}
	}
	slices.SortStableFunc(out, func(a, b owned.Path) int { return cmp.Or(a.Service.Compare(b.Service), a.To.Compare(b.To.DestKey)) })
	return out
}

// pathsOf is the inverse of [paths.saved].
func pathsOf(saved []owned.Path) paths {
	out := make(paths)
	for _, x := range saved {
		c := health.PathChange{From: x.From, To: x.To}
		if x.Switched {
			c.Step = health.PathSwitched
		}
		if out[x.Service] == nil {
			out[x.Service] = make(health.PathChanges)
		}
		out[x.Service][c.To.DestKey] = append(out[x.Service][c.To.DestKey], c)
	}
	return out
}
