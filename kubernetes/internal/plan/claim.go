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
	running   []service             // in the source that is in force
	requested map[Family]netip.Addr // nil if the request is invalid
	withheld  map[Family]bool       // the families that get no first address
	closed    map[Family]bool       // the families that are not served
	allowed   map[Family]clientList // for the families whose clients the directors restrict
	ranges    []netip.Prefix        // for addresses that are not requested
	rangeName string                // "" unless the Service asks for a named range
	recorded  map[Family]netip.Addr // the addresses in the status that the Service can keep
	assigned  map[Family]netip.Addr
	served    []netip.Addr // the assigned addresses that the source may have
	entries   []service    // in the next source
	warnings  []string
}

// newClaims returns the managed Services, the oldest first.
func newClaims(services []Service, running map[string][]service) (out []*claim) {
	for i := range services {
		s := &services[i]
		if !s.Managed {
			continue
		}
		c := &claim{Service: s, running: running[namePrefix(s)], assigned: make(map[Family]netip.Addr), withheld: make(map[Family]bool),
			closed: make(map[Family]bool), allowed: make(map[Family]clientList)}
		var err error
		c.requested, err = parseRequest(s)
		if err != nil {
			c.warn("%v", err)
		}
		for _, key := range s.unknownAnnotations() {
			c.warn("the annotation %s does not exist: use %s, %s or %s", key, Annotation, RangeAnnotation, SharingAnnotation)
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b *claim) int { return cmp.Or(a.Created.Compare(b.Created), compareObjects(a.Object, b.Object)) })
	return out
}

func (c *claim) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.warnings, text) {
		c.warnings = append(c.warnings, text)
	}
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

// runsAt reports whether the source in force serves the Service at an address.
func (c *claim) runsAt(a netip.Addr) bool {
	return slices.ContainsFunc(c.running, func(s service) bool { return s.Address == a })
}

// changedEntries returns the names of the entries that the source in force lacks, or has in another form.
func (c *claim) changedEntries() (names []string) {
	for _, s := range c.entries {
		if !slices.ContainsFunc(c.running, s.equal) {
			names = append(names, s.Name)
		}
	}
	return names
}

// withhold keeps the families without an address pending. Those with one are served as before.
func (c *claim) withhold(why string, families ...Family) {
	c.warn("%s", why)
	for _, f := range families {
		c.withheld[f] = !c.recorded[f].IsValid()
	}
}

// checkRestrictions restricts or closes the families that would be open to clients that the Service excludes. Closed ones get no first
// address. One that they have stays in the status, so that it returns with the correction, but the directors do not serve it.
func (c *claim) checkRestrictions(lists bool) {
	lists = lists || slices.ContainsFunc(c.running, func(s service) bool { return s.Clients != "" }) // a missing report closes nothing
	for _, f := range c.Families {
		allow, why := c.restriction(f, lists)
		c.allowed[f] = allow
		if why != "" {
			c.withhold(fmt.Sprintf("%s is not served, because %s", f, why), f)
			c.closed[f] = true
		}
	}
}

// adoptForeignRequest turns the annotation of another load balancer into a request, for the families without an address.
func (c *claim) adoptForeignRequest() {
	key, value := c.annotation(foreignAddresses)
	addresses, err := parseAddresses(c.Service, [2]string{"the annotation " + key, value})
	if err != nil && len(c.requested) == 0 {
		c.withhold(err.Error(), c.Families...)
	}
	for _, f := range c.Families {
		switch a, has := addresses[f], c.recorded[f]; {
		case !a.IsValid() || c.requested == nil || c.requested[f].IsValid():
		case !has.IsValid():
			c.requested[f] = a
		case a != has:
			c.warn("it keeps %s, because the annotation %s only chooses a first address: request %s with %s", has, key, a, Annotation)
		}
	}
}

// selectRanges sets the ranges from which the Service may get addresses that it does not request.
func (c *claim) selectRanges(named map[string][]netip.Prefix) {
	key, name := c.annotation(rangeNames)
	ranges, known := named[name]
	c.rangeName, c.ranges = name, ranges
	for _, f := range c.Families {
		switch a := c.recorded[f]; {
		case c.requested[f].IsValid():
		case !known:
			c.withhold(fmt.Sprintf("the annotation %s has %.70q, which is not one of the ranges in the settings of drover-kubernetes", key,
				name), f)
		case name != "" && a.IsValid() && !within(ranges, a):
			c.warn("%s is not in the range %s, but the annotation %s only chooses a first address: request another one with %s",
				a, name, key, Annotation)
		}
	}
}

// commonPort returns a port that both Services have, such as tcp/80; "" if there is none.
func (c *claim) commonPort(o *claim) string {
	if i := slices.IndexFunc(c.Ports, func(p Port) bool { return slices.Contains(o.Ports, p) }); i >= 0 {
		return fmt.Sprintf("%s/%d", strings.ToLower(c.Ports[i].Protocol), c.Ports[i].Number)
	}
	return ""
}

func (c *claim) sharesWith(o *claim) bool { return c.admits(o.Service) && o.admits(c.Service) }

// hold leaves the Service as it is in the source in force and in its status, because its change cannot be made. Addresses outside of
// the ranges are removed, because the director would reject the whole source for them.
func (c *claim) hold(why string, ranges []netip.Prefix) {
	c.warn("%s", why)
	c.assigned = c.recorded
	c.entries = slices.DeleteFunc(slices.Clone(c.running), func(s service) bool {
		f := familyOf(s.Address)
		tooOpen := c.closed[f] || (c.allowed[f] != "" && c.allowed[f] != s.Clients)
		return tooOpen || c.recorded[f] != s.Address || !within(ranges, s.Address)
	})
}
