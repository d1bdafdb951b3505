// Package httpconf reads the `http:` mapping in the files of directors and distributors: the addresses of their page and metrics.
//
// It has no other dependencies on daemons. Package web serves the addresses.
package httpconf

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/drover-lb/drover/internal/conf"
)

// Default addresses of the page and metrics. The ports differ, so that a director and a distributor can run on the same host.
var (
	DefaultDirector    = netip.MustParseAddrPort("127.0.0.1:9180")
	DefaultDistributor = netip.MustParseAddrPort("127.0.0.1:9181")
)

const (
	maxAddresses = 16
	maxHosts     = 64
	maxPath      = 4 << 10 // bytes
)

// Options are the addresses of the page and metrics.
type Options struct {
	// Listen has the addresses without TLS, which are read-only.
	Listen []netip.AddrPort
	// Written is set if the file defines the addresses, or that there are none. Otherwise the daemon's default is used, and it is not an
	// error if another program uses that port.
	Written bool
	// Hosts are host names that browsers may use, in addition to addresses, localhost and the name of the host.
	Hosts []string
	TLS   *TLS // nil for none
	// NoServerMetrics omits the metrics of individual real servers, which are too many for some large sites.
	NoServerMetrics bool
}

// TLS has the addresses that require authentication.
type TLS struct {
	Listen    []netip.AddrPort
	Cert, Key string // PEM files
	// Users is the file with users, their permissions and tokens.
	Users string
	// ClientCA is the file with the CAs for client certificates; "" for none.
	ClientCA string
}

// Raw is the mapping as written, for embedding in the raw struct of a file.
type Raw struct {
	Listen conf.List       `yaml:"listen"`
	Hosts  conf.List       `yaml:"hosts"`
	TLS    conf.At[rawTLS] `yaml:"tls"`

	ServerMetrics conf.Value `yaml:"server_metrics"`

	Empty conf.EmptyKeys `yaml:"-"`
}

type rawTLS struct {
	Listen   conf.List  `yaml:"listen"`
	Cert     conf.Value `yaml:"cert"`
	Key      conf.Value `yaml:"key"`
	Users    conf.Value `yaml:"users_file"`
	ClientCA conf.Value `yaml:"client_ca"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// Read converts the mapping to Options. Errors are added to r, the reader of the whole file, and warnings are passed to warn; path is the
// path of that file.
func Read(r *conf.Reader, raw conf.At[Raw], path string, warn func(pos conf.Pos, place, format string, args ...any)) Options {
	in := r.In("http")
	o := Options{NoServerMetrics: !in.Bool(raw.V.ServerMetrics, "server_metrics", true)}
	known := make(map[netip.AddrPort]bool)
	if l := raw.V.Listen; l != nil {
		o.Listen, o.Written = addresses(in, l, known), true
		for i, a := range o.Listen {
			if !a.Addr().IsLoopback() && !r.Failed() {
				warn(l[i].Pos, "http: listen",
					"any client that can reach %s can see the page and the metrics: to require a login, use http.tls instead", a)
			}
		}
	}
	if n := len(raw.V.Hosts); n > maxHosts {
		in.Errorf(raw.V.Hosts[0].Pos, "hosts", "%d are too many: must be at most %d", n, maxHosts)
		return o
	}
	for _, h := range raw.V.Hosts {
		if a, err := conf.ASCIIHost(h.Text); err == nil {
			h.Text = a // the form that browsers send
		}
		if h.Text == "" || len(h.Text) > 253 || strings.Contains(h.Text, ":") || !httpguts.ValidHostHeader(h.Text) {
			in.Errorf(h.Pos, "hosts", "%q is not a host name without a port", h.Text)
			continue
		}
		o.Hosts = append(o.Hosts, strings.ToLower(h.Text))
	}
	in.RejectEmpty(raw.V.Empty, "tls") // no address admits users then
	if !raw.V.TLS.Set {
		return o
	}
	t, in := &raw.V.TLS.V, r.In("http: tls")
	file := func(v conf.Value, field string) string {
		switch s := v.Text; {
		case s == "":
			return ""
		case len(s) > maxPath || strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f }):
			in.Errorf(v.Pos, field, "is not a path of at most %d printable characters", maxPath)
			return ""
		case filepath.IsAbs(s):
			return strings.Clone(s)
		default:
			return filepath.Join(filepath.Dir(path), s)
		}
	}
	o.TLS = &TLS{Cert: file(t.Cert, "cert"), Key: file(t.Key, "key"), Users: file(t.Users, "users_file"), ClientCA: file(t.ClientCA, "client_ca")}
	if o.TLS.Listen = addresses(in, t.Listen, known); len(t.Listen) == 0 {
		in.Errorf(raw.V.TLS.Pos, "listen", "is required, such as 10.0.0.5:9443")
	}
	in.RejectEmpty(t.Empty, "client_ca") // no certificate admits a user then
	in.Required(t.Cert, "cert", raw.V.TLS.Pos)
	in.Required(t.Key, "key", raw.V.TLS.Pos)
	in.Required(t.Users, "users_file", raw.V.TLS.Pos)
	return o
}

// addresses reads a list of addresses; "" means none.
func addresses(r *conf.Reader, list conf.List, known map[netip.AddrPort]bool) []netip.AddrPort {
	if len(list) > maxAddresses {
		r.Errorf(list[0].Pos, "listen", "%d are too many: must be at most %d", len(list), maxAddresses)
		return nil
	}
	if len(list) == 1 && list[0].Text == "" {
		return nil
	}
	var out []netip.AddrPort
	for _, v := range list {
		a, err := netip.ParseAddrPort(v.Text)
		switch {
		case err != nil || a.Port() == 0:
			r.Errorf(v.Pos, "listen", "%q is not an address with a port, such as 127.0.0.1:9180 or [::1]:9180", v.Text)
		case known[a]:
			r.Errorf(v.Pos, "listen", "%s is a duplicate", a)
		default:
			known[a] = true
			out = append(out, a)
		}
	}
	return out
}

// Equal reports whether o and p are equal.
func (o *Options) Equal(p *Options) bool {
	if o.NoServerMetrics != p.NoServerMetrics {
		return false
	}
	if (o.TLS == nil) != (p.TLS == nil) || o.Written != p.Written || !slices.Equal(o.Listen, p.Listen) || !slices.Equal(o.Hosts, p.Hosts) {
		return false
	}
	if o.TLS == nil {
		return true
	}
	a, b := o.TLS, p.TLS
	return slices.Equal(a.Listen, b.Listen) && a.Cert == b.Cert && a.Key == b.Key && a.Users == b.Users && a.ClientCA == b.ClientCA
}
