package distconf

import (
	"cmp"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// directorChecks lists the checks that are only available for services of directors, with the reason.
var directorChecks = map[checks.Kind]string{
	checks.ICMP:       "distributors may not open raw sockets",
	checks.ScriptKind: "distributors may not run programs as another user",
}

// checkKinds are the checks that pools can have.
var checkKinds = slices.DeleteFunc(slices.Clone(checks.Kinds), func(k checks.Kind) bool { return directorChecks[k] != "" })

// inheritTLS completes a check over TLS on the port of the pool with the pool's TLS settings, unless it has its own. It reports whether the
// name to verify is the host name of each server.
func inheritTLS(raw *checks.Raw, p *Pool) (byHost bool) {
	if p.TLS == nil || !ownPort(raw, p) || !usesTLS(checks.Kind(raw.Type.Text)) {
		return false
	}
	inherit := func(v *conf.Value, text string) {
		if !v.Set && text != "" {
			*v = conf.Value{Set: true, Text: text, Pos: raw.Type.Pos}
		}
	}
	if !raw.Cert.Set && !raw.Key.Set {
		inherit(&raw.Cert, absolute(p.TLS.Cert))
		inherit(&raw.Key, absolute(p.TLS.Key))
	}
	if raw.Verify.Set || raw.CA.Set {
		if !raw.Host.Set {
			inherit(&raw.ServerName, p.TLS.ServerName)
		}
		return false
	}
	inherit(&raw.CA, absolute(p.TLS.CA))
	if p.TLS.Insecure && !raw.ServerName.Set {
		inherit(&raw.Verify, "false")
	}
	inherit(&raw.ServerName, p.TLS.ServerName)
	if byHost = !raw.ServerName.Set && !raw.Host.Set && p.onlyNames(); byHost {
		inherit(&raw.ServerName, strings.TrimSuffix(p.Names[0].Host, ".")) // satisfies the validation
	}
	return byHost
}

// ownPort reports whether a check probes the port on which all servers of the pool receive requests.
func ownPort(raw *checks.Raw, p *Pool) bool {
	same := func(s *Server) bool {
		if s.CheckPort != 0 {
			return s.CheckPort == s.Address.Port()
		}
		return !raw.Port.Set || raw.Port.Text == strconv.Itoa(int(s.Address.Port()))
	}
	return !slices.ContainsFunc(p.Servers, func(s Server) bool { return !same(&s) }) &&
		!slices.ContainsFunc(p.Names, func(n NamedServer) bool { return !same(&n.Server) }) &&
		(p.Port == 0 || same(&Server{Address: netip.AddrPortFrom(netip.Addr{}, p.Port)}))
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// UsesTLS reports whether the check begins with a TLS handshake.
func (c *Check) UsesTLS() bool { return usesTLS(c.Kind) }

func usesTLS(k checks.Kind) bool { return k == checks.TLS || k == checks.HTTPS || k == checks.GRPCS }

// overTLS maps the checks in plain text to their counterparts over TLS.
var overTLS = map[checks.Kind]checks.Kind{checks.HTTP: checks.HTTPS, checks.GRPC: checks.GRPCS}

func readChecks(r *conf.Reader, w *rawPool, p *Pool) (out []Check) {
	list := w.Checks
	if len(list.V) > checks.Most {
		r.Errorf(list.Pos, "checks", "%d are too many: must be at most %d", len(list.V), checks.Most)
		return nil
	}
	for i := range list.V {
		raw, pos := &list.V[i].V, list.V[i].Pos
		in := r.In("%s", label("checks", i, raw.Type))
		if why := directorChecks[checks.Kind(raw.Type.Text)]; why != "" {
			in.Errorf(raw.Type.Pos, "type", "is only available for services of directors: %s", why)
			continue
		}
		if secure := overTLS[checks.Kind(raw.Type.Text)]; secure != "" && p.TLS != nil && ownPort(raw, p) {
			raw.Type.Text = string(secure) // plain text could never succeed on this port
		}
		byHost := inheritTLS(raw, p)
		what, ok := checks.Read(in, raw, pos, checkKinds...)
		if byHost {
			what.TLS.ServerName = ""
		}
		c := Check{Check: what, Port: uint16(in.Int(raw.Port, "port", 1, 65535, 0)), Bind: in.Addr(raw.Bind, "bind")}
		if strings.HasPrefix(raw.Path.Text, "/") {
			in.Errorf(raw.Path.Pos, "path", "%q is not rip: for the path of the URL, write uri: %s", raw.Path.Text, raw.Path.Text)
		} else if raw.Path.Set && conf.OneOf(in, raw.Path, "path", "rip", "rip", "vip") == "vip" {
			in.Errorf(raw.Path.Pos, "path", "vip is only available for services of directors: the real servers of a pool are checked at their own addresses")
		}
		for key, v := range raw.Forbidden(checks.Pools) {
			in.Errorf(v.Pos, key.Name, "is only available for services of directors: %s", cmp.Or(key.WhyNotInPools, "remove it"))
		}
		if ok && slices.Contains(out, c) {
			in.Errorf(pos, "", "duplicates an earlier check")
		}
		out = append(out, c)
	}
	return out
}
