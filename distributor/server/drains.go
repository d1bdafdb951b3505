package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/textfile"
)

// maxMessage limits the message of a drain in its event, in bytes.
const maxMessage = 200

// drainList has the drains of a standalone distributor. It is replaced, never modified.
type drainList []api.PoolDrain

// belongsTo reports whether a real server has a name, or is one of the addresses of the server with this name.
func belongsTo(server, name string) bool {
	return server == name || strings.HasPrefix(server, name+"/")
}

// of returns the drain of a real server, or nil.
func (l drainList) of(pool, server string) *api.PoolDrain {
	for i := range l {
		if l[i].Pool == pool && belongsTo(server, l[i].Server) {
			return &l[i]
		}
	}
	return nil
}

// apply returns f with weight 0 for the drained servers.
func (l drainList) apply(f *distconf.File) *distconf.File {
	if len(l) == 0 {
		return f
	}
	out := *f
	out.Pools = slices.Clone(f.Pools)
	for i := range out.Pools {
		p := &out.Pools[i]
		p.Servers = slices.Clone(p.Servers)
		for j := range p.Servers {
			if name := addressName(&p.Servers[j]); l.of(p.Name, name) != l.of(p.Name, p.Servers[j].Name) {
				p.Servers[j].Name = name
			}
			if d := l.of(p.Name, p.Servers[j].Name); d != nil && p.Servers[j].Weight+p.Servers[j].Reserve.Weight > 0 {
				p.Servers[j].Weight, p.Servers[j].Reserve, p.Servers[j].DrainedSince = 0, distconf.Reserve{}, d.Since
			}
		}
	}
	return &out
}

// addressName returns the name that a server has while its host name has several addresses. The drain of an address uses that name.
func addressName(s *distconf.Server) string {
	if s.Host == "" || strings.Contains(s.Name, "/") {
		return s.Name
	}
	return s.Name + "/" + s.Address.Addr().String()
}

// nameByAddress gives the servers that a request selects by their address the result of addressName.
func nameByAddress(pools []admin.BalanceStatus, f *distconf.File, target string) {
	names := map[[2]string]string{}
	for i := range f.Pools {
		for _, x := range f.Pools[i].Servers {
			if target == x.Address.String() || target == x.Address.Addr().String() || target == addressName(&x) {
				names[[2]string{f.Pools[i].Name, x.Name}] = addressName(&x)
			}
		}
	}
	for _, p := range pools {
		for i := range p.Servers {
			p.Servers[i].Name = cmp.Or(names[[2]string{p.Name, p.Servers[i].Name}], p.Servers[i].Name)
		}
	}
}

// configuredIn returns the drains of servers that f has.
func (l drainList) configuredIn(f *distconf.File) drainList {
	return slices.DeleteFunc(slices.Clone(l), func(d api.PoolDrain) bool {
		return !slices.ContainsFunc(f.Pools, func(p distconf.Pool) bool {
			return p.Name == d.Pool && (slices.ContainsFunc(p.Servers, func(s distconf.Server) bool { return s.Name == d.Server }) ||
				slices.ContainsFunc(p.Names, func(n distconf.NamedServer) bool { return belongsTo(d.Server, n.Name) }))
		})
	})
}

// drainsFile returns the file that stores the drains. Its name depends on the path of the configuration, because several distributors may
// share the directory.
func (s *site) drainsFile() string {
	path, _ := filepath.Abs(s.Config) // fails only without a working directory
	return filepath.Join(filepath.Dir(s.own.Distributor.ACMEStorage), fmt.Sprintf("drains-%08x.json", uint32(hashOf(path))))
}

func (s *site) loadDrains() {
	if s.member != nil {
		return
	}
	var list drainList
	b, err := textfile.ReadFile(s.drainsFile(), apiconn.MaxBody)
	if err == nil {
		err = json.Unmarshal(b, &list)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Log.Error("cannot read the stored drains; all real servers get requests", "path", s.drainsFile(), "error", err)
		s.drainsError = "the stored drains cannot be read, so all real servers get requests: " + err.Error()
	}
	s.drains = list.configuredIn(s.own)
}

// saveDrains stores the drains, and sets drainsError if that fails.
func (s *site) saveDrains() {
	path := s.drainsFile()
	b, err := json.Marshal(s.drains)
	if len(s.drains) == 0 {
		if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	} else if err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755)); err == nil {
		err = atomicfile.Write(path, b)
	}
	s.drainsError = ""
	if err != nil {
		s.drainsError = fmt.Sprintf("the drains cannot be stored, so a restart undoes their last change: %v; "+
			"set distributor: acme_storage to a file in a writable directory", err)
	}
}

// Lacks implements [routes.Balancer].
func (s *site) Lacks(operation string) string {
	switch {
	case s.member != nil:
		return "this distributor is a member of a cluster: drain the server on a director"
	case operation != admin.OpDrain && operation != admin.OpUndrain:
		return "--then remove, --weight and --if-version need a director: edit the file of the distributor instead"
	}
	return ""
}

// Drain implements [routes.Balancer]. Any goroutine may call it.
func (s *site) Drain(ctx context.Context, q admin.Drain) (out *admin.Changed, err error) {
	if stopping := s.do(ctx, func() { out, err = s.setDrains(access.FromContext(ctx), &q) }); stopping != nil {
		return nil, admin.WithNotMade(stopping)
	}
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	ctx, cancel := context.WithTimeout(s.exclusive.ctx, cmdline.ClusterTimeout/3)
	defer cancel()
	if err := s.proxy.Ping(ctx); err != nil && !q.DryRun && !out.Unchanged { // afterwards, no loop selects a drained server
		return nil, &admin.Error{Status: http.StatusServiceUnavailable, Outcome: admin.Unknown,
			Text: fmt.Sprintf("the change is stored, but may not be in effect yet: %v", err)}
	}
	return out, nil
}

// DrainProgress implements [routes.Balancer].
func (s *site) DrainProgress(ctx context.Context, t admin.DrainTarget) (*admin.DrainProgress, error) {
	if why := s.Lacks(admin.OpDrain); why != "" {
		return nil, &admin.Error{Status: http.StatusUnprocessableEntity, Code: admin.Unsupported, Text: why}
	}
	u := access.FromContext(ctx)
	if err := checkPool(u, s.reporter.pools(), t.Service); err != nil {
		return nil, err
	}
	found, list, report := findServers(s.reporter.pools(), t), s.reporter.services(), drains.NewReport()
	for i := range list.Services {
		pool := &list.Services[i]
		for j := range pool.Servers {
			if found.of(pool.Name, pool.Servers[j].Name) != nil {
				report.AddServer(pool, &pool.Servers[j])
			}
		}
	}
	visible := func(pool *api.Service) bool { return routes.InScope(u, pool) }
	for _, pool := range report.Services {
		if !visible(pool) {
			return nil, forbidPool(u, pool.Name)
		}
	}
	return report.Result(visible), nil
}

// checkPool returns an error if a request names a pool that does not exist, or is outside the scope of u. u may be nil.
func checkPool(u *access.User, pools []admin.BalanceStatus, name string) error {
	switch {
	case name == "":
	case u != nil && !u.CoversPool(name):
		return routes.Forbid(u, "drain or undrain in the pool %s", name)
	case !slices.ContainsFunc(pools, func(p admin.BalanceStatus) bool { return p.Name == name }):
		return admin.Refuse(http.StatusNotFound, "pool %q does not exist (drover service list shows the pools)", name)
	}
	return nil
}

func forbidPool(u *access.User, pool string) error {
	return routes.Forbid(u, "drain or undrain in the pool %s, which also has this server; name one pool: POOL SERVER", pool)
}

// selectServers returns the servers of a request, or an error if there are none.
func selectServers(u *access.User, pools []admin.BalanceStatus, t admin.DrainTarget) (drainList, error) {
	if err := checkPool(u, pools, t.Service); err != nil {
		return nil, err
	}
	if found := findServers(pools, t); len(found) > 0 {
		return found, nil
	}
	text := fmt.Sprintf("no pool has a real server %q", t.Server)
	if t.Service != "" {
		text = fmt.Sprintf("the pool %q has no real server %q", t.Service, t.Server)
	}
	return nil, &admin.Error{Status: http.StatusNotFound, Code: admin.UnknownServer, Text: text}
}

// setDrains makes a change for u, which may be nil. It changes nothing if it fails.
func (s *site) setDrains(u *access.User, q *admin.Drain) (*admin.Changed, error) {
	if s.upgrading.Load() {
		return nil, errUpgrading
	}
	pools := s.reporter.pools()
	nameByAddress(pools, s.reporter.view.Load().file, q.Target().Server)
	found, err := selectServers(u, pools, q.Target())
	if err != nil {
		return nil, err
	}
	out := &admin.Changed{Stored: []string{}}
	next, events := s.drains.change(u, found, q, out)
	for i := range events { // a partial drain would report success while the host still gets requests
		if u != nil && !u.CoversPool(events[i].Service) {
			return nil, forbidPool(u, events[i].Service)
		}
	}
	if err := checkCapacity(pools, s.drains, next, q.AllowOutage, out); err != nil {
		return nil, err
	}
	if q.DryRun || out.Unchanged {
		return out, nil
	}
	before := s.drains
	s.drains = next
	if err := s.apply(); err != nil {
		s.drains = before
		return nil, err
	}
	s.saveDrains()
	if s.drainsError != "" {
		out.Warnings = append(out.Warnings, s.drainsError)
	}
	for _, e := range events {
		s.Log.Info(e.Text, "event", e.Kind)
		s.events.Add(e)
	}
	s.publishState()
	return out, nil
}

// change returns the list after a request for the servers in found, and the events. It adds the effects that u may see to out.
func (l drainList) change(u *access.User, found drainList, q *admin.Drain, out *admin.Changed) (next drainList, events []admin.Event) {
	next = slices.Clone(l)
	for _, x := range found {
		effect := drains.Effect{Service: x.Pool, Server: x.Server, Pool: true, End: q.End}
		e := admin.Event{Kind: "drain", Level: "info", Service: x.Pool, Server: x.Server, State: admin.Draining}
		verb := "has started to drain"
		switch running, before := next.of(x.Pool, x.Server), len(next); {
		case q.End:
			next = slices.DeleteFunc(next, func(d api.PoolDrain) bool {
				return d.Pool == x.Pool && (belongsTo(x.Server, d.Server) || belongsTo(d.Server, x.Server))
			})
			effect.WasDrained, effect.Modified = len(next) < before, len(next) < before
			e.State, verb = admin.In, "has ended the drain of"
		case running != nil:
			effect.WasDrained, effect.Modified = true, setDeadline(running, q)
			verb = "has changed the deadline of the drain of"
		default:
			x.Since, x.Who, effect.Modified = time.Now(), q.Who, true
			setDeadline(&x, q)
			next = append(next, x)
		}
		if effect.Modified || u == nil || u.CoversPool(x.Pool) {
			effect.AddTo(out)
		}
		if !effect.Modified {
			continue
		}
		e.Text = fmt.Sprintf("%s %s %s/%s", q.Who, verb, x.Pool, x.Server)
		if q.What != "" {
			e.Text += fmt.Sprintf(", with the message %q", phrase.Line(q.What, maxMessage))
		}
		events, out.Changes = append(events, e), append(out.Changes, out.Effects[len(out.Effects)-1])
	}
	out.Unchanged = len(events) == 0
	return next, events
}

// setDeadline applies the deadline of a request, and reports whether it differs. As on a director, it counts from the start of the drain.
func setDeadline(d *api.PoolDrain, q *admin.Drain) (changed bool) {
	before := d.Until
	switch deadline, set := q.DeadlineDuration(); {
	case deadline > 0:
		d.Until = d.Since.Add(deadline)
	case set:
		d.Until = time.Time{}
	}
	return !d.Until.Equal(before)
}

// findServers returns the pools and names of the servers that a request selects by name, address, or address and port.
func findServers(pools []admin.BalanceStatus, q admin.DrainTarget) (out drainList) {
	add := func(pool, name, address string) {
		at, err := distconf.ParseEndpoint(address)
		switch {
		case belongsTo(name, q.Server):
			name = q.Server
		case err != nil, address != q.Server && at.Address.Addr().String() != q.Server:
			return
		}
		if x := (api.PoolDrain{Pool: pool, Server: name}); !slices.Contains(out, x) {
			out = append(out, x)
		}
	}
	for _, p := range pools {
		if q.Service != "" && q.Service != p.Name {
			continue
		}
		for i := range p.Servers {
			add(p.Name, p.Servers[i].Name, p.Servers[i].Address)
		}
		for name := range p.Unresolved {
			add(p.Name, name, "")
		}
	}
	for _, l := range drains.SameHost(q.Server, nil, listingsOf(pools)) {
		x := api.PoolDrain{Pool: l.Group, Server: l.Name}
		if (q.Service == "" || q.Service == l.Group) && !slices.Contains(out, x) {
			out = append(out, x)
		}
	}
	return out
}

// listingsOf returns the real servers of all pools, except for those behind host names.
func listingsOf(pools []admin.BalanceStatus) (out []drains.Listing) {
	for _, p := range pools {
		for i := range p.Servers {
			x := &p.Servers[i]
			at, err := netip.ParseAddrPort(x.Address)
			if err == nil && (x.Name == x.Address || !strings.ContainsAny(x.Name, ":/")) {
				out = append(out, drains.Listing{Group: p.Name, Name: x.Name, Address: at.Addr()})
			}
		}
	}
	return out
}

// checkCapacity rejects drains that leave fewer than min_servers servers in service, and warns in out about pools without any.
func checkCapacity(pools []admin.BalanceStatus, before, after drainList, allowOutage bool, out *admin.Changed) error {
	for _, p := range pools {
		was, left := 0, 0
		for i := range p.Servers {
			if x := &p.Servers[i]; x.State == "up" && before.of(p.Name, x.Name) == nil {
				if was++; after.of(p.Name, x.Name) == nil {
					left++
				}
			}
		}
		switch {
		case left == was:
		case left < p.MinServers && !allowOutage:
			return admin.Refuse(http.StatusPreconditionFailed, "pool %s would have %s in service, but min_servers is %d: "+
				"wait for other servers, or use --allow-outage", p.Name, phrase.Plural(left, "real server"), p.MinServers)
		case left == 0:
			out.Warnings = append(out.Warnings, fmt.Sprintf("no real server of pool %s is left in service", p.Name))
		}
	}
	return nil
}
