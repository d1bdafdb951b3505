package proxy

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// CheckElsewhere is like [Check], but for a host where files of the configuration may be missing or unreadable. It returns those files; all
// others must be valid.
func CheckElsewhere(f *distconf.File) (missing []string, err error) {
	g := *f
	lacks := func(path string) bool {
		if path == "" {
			return false
		}
		file, err := textfile.Open(path)
		if err == nil {
			file.Close() //nolint:errcheck // not read
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return false
		}
		if !slices.Contains(missing, path) {
			missing = append(missing, path)
		}
		return true
	}
	g.Listeners = slices.Clone(f.Listeners)
	for i := range g.Listeners {
		l := &g.Listeners[i]
		given := len(l.Certificates)
		l.Certificates = slices.DeleteFunc(slices.Clone(l.Certificates), func(c distconf.Certificate) bool {
			cert, key := lacks(c.Cert), lacks(c.Key)
			return cert || key
		})
		if given > 0 && len(l.Certificates) == 0 {
			l.Protocol = distconf.HTTP // without certificates, the TLS settings cannot be checked
		}
		incomplete := func(a *distconf.ClientAuth) bool {
			ca, crl := lacks(a.CA), lacks(a.CRL)
			return ca || crl
		}
		if l.ClientAuth != nil && incomplete(l.ClientAuth) {
			l.ClientAuth = nil
		}
		l.HostAuth = slices.DeleteFunc(slices.Clone(l.HostAuth), func(a distconf.HostAuth) bool { return incomplete(&a.ClientAuth) })
		l.Policy = withoutUsers(l.Policy, lacks)
		l.ErrorPages = l.ErrorPages.Without(lacks)
	}
	g.Routes = slices.Clone(f.Routes)
	for i := range g.Routes {
		g.Routes[i].Policy = withoutUsers(g.Routes[i].Policy, lacks)
		g.Routes[i].ErrorPages = g.Routes[i].ErrorPages.Without(lacks)
	}
	g.Pools = slices.Clone(f.Pools)
	for i := range g.Pools {
		if g.Pools[i].TLS == nil {
			continue
		}
		t := *g.Pools[i].TLS
		if lacks(t.CA) {
			t.CA = ""
		}
		if cert, key := lacks(t.Cert), lacks(t.Key); cert || key {
			t.Cert, t.Key = "", ""
		}
		g.Pools[i].TLS = &t
	}
	if lacks(g.TicketKeyFile) {
		g.TicketKeyFile = ""
	}
	return missing, Check(&g)
}

// withoutUsers removes the password file from a policy if it is missing.
func withoutUsers(p *distconf.Policy, lacks func(string) bool) *distconf.Policy {
	if p == nil || p.BasicAuth == nil || !lacks(p.BasicAuth.UsersFile) {
		return p
	}
	out := *p
	out.BasicAuth = nil
	return &out
}
