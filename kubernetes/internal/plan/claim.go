package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// claim is a managed Service during the allocation.
type claim struct {
	*Service
	inSource  []netip.Addr
	requested map[Family]netip.Addr // nil if the request is invalid
	recorded  map[Family]netip.Addr // the addresses in the status that the Service can keep
	assigned  map[Family]netip.Addr
	served    []netip.Addr // the assigned addresses that the source may have
	warnings  []string
}

// newClaims returns the managed Services, the oldest first.
func newClaims(services []Service, current *content) (out []*claim) {
	inSource := current.addressesByService()
	for i := range services {
		s := &services[i]
		if !s.Managed {
			continue
		}
		c := &claim{Service: s, inSource: inSource[namePrefix(s)], assigned: make(map[Family]netip.Addr)}
		var err error
		if c.requested, err = parseRequest(s); err != nil {
			c.warn("%v", err)
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b *claim) int { return cmp.Or(a.Created.Compare(b.Created), compareObjects(a.Object, b.Object)) })
	return out
}

func (c *claim) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// lacks reports whether the Service has a family, but no address of it yet.
func (c *claim) lacks(f Family) bool {
	return slices.Contains(c.Families, f) && !c.assigned[f].IsValid()
}

// addresses returns the assigned addresses in the order of the families.
func (c *claim) addresses() (out []netip.Addr) {
	for _, f := range c.Families {
		if a := c.assigned[f]; a.IsValid() {
			out = append(out, a)
		}
	}
	return out
}

// parseRequest returns the addresses in the annotation and in loadBalancerIP.
func parseRequest(s *Service) (map[Family]netip.Addr, error) {
	out := make(map[Family]netip.Addr)
	for _, field := range [][2]string{{"the annotation " + Annotation, s.Requested}, {"loadBalancerIP", s.LoadBalancerIP}} {
		for _, text := range strings.Fields(strings.ReplaceAll(field[1], ",", " ")) {
			a, err := netip.ParseAddr(text)
			f := familyOf(a)
			switch {
			case err != nil || a.Zone() != "" || a.Is4In6():
				return nil, fmt.Errorf("%s has %.50q, which is not an IP address", field[0], text)
			case !slices.Contains(s.Families, f):
				return nil, fmt.Errorf("%s has %s, but ipFamilies does not include %s", field[0], a, f)
			case out[f].IsValid() && out[f] != a:
				return nil, fmt.Errorf("both %s and %s are requested, but a Service has only one %s address", out[f], a, f)
			}
			out[f] = a
		}
	}
	return out, nil
}
