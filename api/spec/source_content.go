package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// ParseSource reads the content of a source: VIPs, and services at these VIPs. It rejects the keys that could affect a director or the
// services of others. Unless within is nil, the VIPs must be in its ranges.
func ParseSource(name string, content []byte, within *Source) (*File, error) {
	return new(SourceParser).Parse(name, content, within)
}

func decodeSource(name string, content []byte) (*conf.Reader, *rawFile, error) {
	var doc struct {
		VIPs     conf.At[[]conf.At[rawVIP]]     `yaml:"vips"`
		Services conf.At[[]conf.At[rawService]] `yaml:"services"`
	}
	r, err := conf.Parse(name, content, &doc)
	return r, &rawFile{VIPs: doc.VIPs, Services: doc.Services}, err
}

// readSource validates a decoded source.
func readSource(name string, r *conf.Reader, raw *rawFile, within *Source) (*File, error) {
	rd := reader{Reader: r, file: &File{}, name: name, shared: true, maxName: maxSourcedName,
		lists: make(map[serverListKey]serverList)}
	rd.vips(raw)
	rd.readServices(raw)
	if err := r.Err(); err != nil {
		return nil, err
	}
	for i := range raw.VIPs.V {
		confineVIP(r.In("vips[%d]", i), &raw.VIPs.V[i].V, rd.file.Spec.VIPs[i].Prefix, within)
	}
	for i := range raw.Services.V {
		w := &raw.Services.V[i]
		rd.confineService(r.In("%s", label("services", i, w.V.Name)), w, &rd.file.Spec.Services[i])
	}
	return rd.result()
}

const notInSource = "is not available in a source: remove it, or define the service in the specification"

func confineVIP(r *conf.Reader, v *rawVIP, p netip.Prefix, within *Source) {
	switch a := p.Addr(); {
	case slices.Contains([]bool{v.Interface.Set, v.Group.Set, v.Announce.Set, v.OtherPorts.Set}, true) || !p.IsSingleIP():
		r.Errorf(v.Address.Pos, "", "a VIP of a source has only an address: write %s", a)
	case within != nil && !within.Contains(a):
		r.Errorf(v.Address.Pos, "address", "%s is not one of the addresses of source %s: must be in %s", a, within.Name, within.Ranges())
	}
}

func (rd *reader) confineService(r *conf.Reader, w *conf.At[rawService], s *Service) {
	reject := func(used bool, pos conf.Pos, key string) {
		if used {
			r.Errorf(cmp.Or(pos, w.Pos), key, notInSource)
		}
	}
	v := &w.V
	reject(v.FWMark.Set, v.FWMark.Pos, "fwmark")
	reject(v.Pool.Set, v.Pool.Pos, "pool")
	reject(v.MinServers.Set, v.MinServers.Pos, "min_servers")
	reject(s.Adaptive.On, v.Adaptive.Pos, "adaptive")
	reject(s.Health.Sorry.Addr.IsValid(), v.Health.Pos, "health: sorry_server")
	for i := range v.Checks.V {
		c := &v.Checks.V[i].V
		reject(checks.Kind(c.Type.Text) == checks.ScriptKind, c.Type.Pos, "checks: type script")
		for key, value := range c.Forbidden(checks.Sources) {
			reject(true, value.Pos, "checks: "+key.Name)
		}
	}
	if s.MultiPort() {
		r.Errorf(w.Pos, "port", "a service of a source has one port: write a service for each")
	} else if _, listed := rd.vip[s.Addr]; !listed && !v.FWMark.Set {
		r.Errorf(v.Address.Pos, "address", "%s is not one of the VIPs of this source: add it to vips", s.Addr)
	}
}

// Skipped is a VIP or service of a source that is not in force.
type Skipped struct {
	Source  string
	VIP     netip.Addr
	Service string // "" for the VIP itself
	Why     string
}

func (s *Skipped) String() string {
	if s.Service == "" {
		return fmt.Sprintf("VIP %s of source %s is not served: %s", s.VIP, s.Source, s.Why)
	}
	return fmt.Sprintf("service %s of source %s is not served: %s", s.Service, s.Source, s.Why)
}

// Addresses returns the VIPs of s, and the addresses of its services.
func (s *Spec) Addresses() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool, len(s.VIPs))
	for i := range s.VIPs {
		out[s.VIPs[i].Prefix.Addr()] = true
	}
	for i := range s.Services {
		out[s.Services[i].VIP()] = true
	}
	return out
}

// WithSources returns f with the VIPs and services of its sources after its own. contents has results of [ParseSource] by name. It never
// fails: whatever conflicts with the specification or does not fit this director is skipped. The result shares memory with the arguments.
func (f *File) WithSources(contents map[string]*Spec) (*File, []Skipped) {
	if len(f.Spec.Sources) == 0 {
		return f, nil
	}
	out := *f
	services := len(f.Spec.Services)
	for _, content := range contents {
		services += len(cmp.Or(content, &Spec{}).Services)
	}
	out.Spec.VIPs, out.Spec.Services = append([]VIP{}, f.Spec.VIPs...), append(make([]Service, 0, services), f.Spec.Services...)
	used, names := f.Spec.Addresses(), make(map[string]bool)
	for i := range f.Spec.Services {
		names[f.Spec.Services[i].Name] = true
	}
	out.reserved = used
	var skipped []Skipped
	for i := range f.Spec.Sources {
		source := &f.Spec.Sources[i]
		content := cmp.Or(contents[source.Name], &Spec{})
		for _, v := range content.VIPs {
			if why := f.obstacle(source, v.Prefix.Addr(), used); why != "" {
				skipped = append(skipped, Skipped{Source: source.Name, VIP: v.Prefix.Addr(), Why: why})
				continue
			}
			out.Spec.VIPs = append(out.Spec.VIPs, VIP{Prefix: v.Prefix, Group: source.Group})
		}
		for j := range content.Services {
			s := &content.Services[j]
			why := f.obstacle(source, s.Addr, used)
			if why == "" && names[s.Name] {
				why = "the specification or an earlier source has a service of this name"
			}
			if why != "" {
				skipped = append(skipped, Skipped{Source: source.Name, VIP: s.Addr, Service: s.Name, Why: why})
				continue
			}
			out.Spec.Services, names[s.Name] = append(out.Spec.Services, *s), true
		}
	}
	return &out, skipped
}

// FromSource reports whether the services at an address belong to a source, in a result of [File.WithSources].
func (f *File) FromSource(a netip.Addr) bool {
	return f.reserved != nil && !f.reserved[a] && slices.ContainsFunc(f.Spec.Sources, func(s Source) bool { return s.Contains(a) })
}

// obstacle returns why a source cannot use an address on this director; "" if it can. used has the addresses of the specification.
func (f *File) obstacle(source *Source, a netip.Addr, used map[netip.Addr]bool) string {
	switch {
	case !source.Contains(a):
		return fmt.Sprintf("%s is not one of the addresses of the source", a)
	case used[a]:
		return fmt.Sprintf("the specification uses %s", a)
	case f.Director.Interface == "":
		return "this director's file has no default interface (director: interface)"
	case f.NoIPVS != nil:
		return "this director lacks IPVS"
	}
	return ""
}
