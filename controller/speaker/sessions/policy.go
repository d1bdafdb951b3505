package sessions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/osrg/gobgp/v4/api"
	"github.com/osrg/gobgp/v4/pkg/server"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
)

const (
	// localOnly is the name of the policy that only accepts routes of the speaker itself.
	localOnly = "local-only"

	// Routes carry marks for export policies, which evaluate and remove them: large communities of a reserved AS (RFC 7300).
	markAS  = 1<<32 - 1
	anyMark = "^4294967295:"
	// A route for specific routers has a mark of markRouter for each of them.
	markRouter = 0
	restrict   = "restricted" // name of the set of these marks
	// A route with a longer path has marks of markPrepend, which add up to the number of additional ASes.
	markPrepend = 1
	lengthened  = "lengthened" // name of the set of these marks
)

// originate restricts the speaker to its own routes. By default, GoBGP accepts the routes of each router and advertises the best ones to the others,
// which would then send packets to this host that it drops.
func originate(ctx context.Context, srv *server.BgpServer) error {
	sets := map[string]string{restrict: fmt.Sprintf("%s%d:", anyMark, markRouter), lengthened: fmt.Sprintf("%s%d:", anyMark, markPrepend)}
	for bit := 1; bit <= bgpconf.MaxPrepend; bit *= 2 {
		sets[prependSet(bit)] = fmt.Sprintf("%s%d:%d$", anyMark, markPrepend, bit)
	}
	for name, pattern := range sets {
		if err := addMarks(ctx, srv, name, pattern); err != nil {
			return err
		}
	}
	err := srv.AddPolicy(ctx, &api.AddPolicyRequest{Policy: &api.Policy{Name: localOnly, Statements: []*api.Statement{{
		Name: localOnly, Conditions: local(), Actions: &api.Actions{RouteAction: api.RouteAction_ROUTE_ACTION_ACCEPT},
	}}}})
	if err != nil {
		return err
	}
	for _, d := range []api.PolicyDirection{api.PolicyDirection_POLICY_DIRECTION_IMPORT, api.PolicyDirection_POLICY_DIRECTION_EXPORT} {
		err := srv.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{Assignment: &api.PolicyAssignment{
			Name: "global", Direction: d, Policies: []*api.Policy{{Name: localOnly}}, DefaultAction: api.RouteAction_ROUTE_ACTION_REJECT,
		}})
		if err != nil {
			return err
		}
	}
	return nil
}

func local() *api.Conditions {
	return &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_LOCAL}
}

// addMarks adds a set of marks that match a regular expression.
func addMarks(ctx context.Context, srv *server.BgpServer, name, pattern string) error {
	return srv.AddDefinedSet(ctx, &api.AddDefinedSetRequest{Replace: true, DefinedSet: &api.DefinedSet{
		DefinedType: api.DefinedType_DEFINED_TYPE_LARGE_COMMUNITY, Name: name, List: []string{pattern},
	}})
}

func marked(set string) *api.Conditions {
	return &api.Conditions{LargeCommunitySet: &api.MatchSet{Type: api.MatchSet_TYPE_ANY, Name: set}}
}

// export contains the changes that a session makes to the routes of the speaker.
type export struct {
	// prepend is the AS that lengthens the path of routes that are not preferred; 0 for a router in that AS, which would reject them.
	prepend     uint32
	mark        uint32 // of routes for this router, if they are not for all routers
	communities bgpconf.Communities
	nextHop     netip.Addr // for routes of the other address family; invalid: the local address of the session
}

// exportOf returns the export policy for a router.
func (s *Sessions) exportOf(cfg *speaker.Config, p *speaker.Peer) (export, error) {
	out := export{mark: s.mark(s.named(p.Address)), communities: p.Communities, nextHop: p.NextHop}
	if p.AS != cfg.AS {
		out.prepend = cfg.AS
	}
	if p.DualStack && !out.nextHop.IsValid() && !p.Address.IsLinkLocalUnicast() {
		var err error
		if out.nextHop, err = otherAddress(p); err != nil {
			return out, err
		}
	}
	return out, nil
}

// mark returns the number that represents a router in marks.
func (s *Sessions) mark(router netip.Addr) uint32 {
	if s.marks[router] == 0 {
		s.marks[router] = uint32(len(s.marks) + 1)
	}
	return s.marks[router]
}

// otherAddress returns the address in the other address family of the interface towards a router.
func otherAddress(p *speaker.Peer) (netip.Addr, error) {
	own := p.LocalAddress
	if !own.IsValid() {
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.Address, p.Port))) // sends no packets
		if err != nil {
			return own, fmt.Errorf("cannot determine the next hop for VIPs of the other address family: %w", err)
		}
		own = c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		c.Close()
	}
	links, err := linkwatch.List()
	addrs, addrErr := hostaddr.ByLink()
	if err := errors.Join(err, addrErr); err != nil {
		return own, fmt.Errorf("failed to list interfaces: %w", err)
	}
	for _, l := range links {
		list := addrs[l.Attrs().Index]
		if !hostaddr.Has(list, own) {
			continue
		}
		if i := slices.IndexFunc(list, func(p netip.Prefix) bool { return p.Addr().Is4() != own.Is4() && p.Addr().IsGlobalUnicast() }); i >= 0 {
			return list[i].Addr(), nil
		}
		return netip.Addr{}, fmt.Errorf("%s, the interface towards the router, has no address of the other family for dual_stack: "+
			"add one, or set next_hop", l.Attrs().Name)
	}
	return netip.Addr{}, fmt.Errorf("local_address %s is not an address of this host", own)
}

// policy returns the export policy in the format of GoBGP.
func (e *export) policy(name string) *api.Policy {
	out := &api.Policy{Name: name}
	add := func(c *api.Conditions, a *api.Actions) {
		out.Statements = append(out.Statements, &api.Statement{Name: fmt.Sprintf("%s-%d", name, len(out.Statements)), Conditions: c, Actions: a})
	}
	for bit := 1; bit <= bgpconf.MaxPrepend && e.prepend != 0; bit *= 2 {
		add(marked(prependSet(bit)), &api.Actions{AsPrepend: &api.AsPrependAction{Asn: e.prepend, Repeat: uint32(bit)}})
	}
	unmark := &api.CommunityAction{Type: api.CommunityAction_TYPE_REMOVE, Communities: []string{anyMark}}
	add(marked(markSet(e.mark)), &api.Actions{LargeCommunity: unmark})
	add(marked(restrict), &api.Actions{RouteAction: api.RouteAction_ROUTE_ACTION_REJECT})
	add(marked(lengthened), &api.Actions{LargeCommunity: unmark})
	for _, r := range []rank{rankBehind, rankLeaving, rankAbandoned} {
		if e.prepend != 0 {
			add(&api.Conditions{MedEq: &api.MedEq{Value: r.med}},
				&api.Actions{AsPrepend: &api.AsPrependAction{Asn: e.prepend, Repeat: r.hops}})
		}
	}
	if e.nextHop.IsValid() {
		family := &api.Family{Afi: api.Family_AFI_IP, Safi: api.Family_SAFI_UNICAST}
		if e.nextHop.Is6() {
			family.Afi = api.Family_AFI_IP6
		}
		add(&api.Conditions{AfiSafiIn: []*api.Family{family}}, &api.Actions{Nexthop: &api.NexthopAction{Address: e.nextHop.String()}})
	}
	accept := &api.Actions{RouteAction: api.RouteAction_ROUTE_ACTION_ACCEPT}
	var standard, large []string
	for c := range strings.FieldsSeq(string(e.communities)) {
		if strings.Count(c, ":") == 2 {
			large = append(large, c)
		} else {
			standard = append(standard, c)
		}
	}
	if len(standard) > 0 {
		accept.Community = &api.CommunityAction{Type: api.CommunityAction_TYPE_ADD, Communities: standard}
	}
	if len(large) > 0 {
		accept.LargeCommunity = &api.CommunityAction{Type: api.CommunityAction_TYPE_ADD, Communities: large}
	}
	add(local(), accept)
	return out
}

func markSet(mark uint32) string { return fmt.Sprintf("for-%d", mark) }

func prependSet(bit int) string { return fmt.Sprintf("prepend-%d", bit) }

// addPolicy adds an export policy under a new name, which it returns.
func (s *Sessions) addPolicy(ctx context.Context, e export) (string, error) {
	if err := addMarks(ctx, s.server, markSet(e.mark), fmt.Sprintf("%s%d:%d$", anyMark, markRouter, e.mark)); err != nil {
		return "", err
	}
	s.policies++
	name := fmt.Sprintf("export-%d", s.policies)
	return name, s.server.AddPolicy(ctx, &api.AddPolicyRequest{Policy: e.policy(name)})
}

// deletePolicy deletes an export policy that is no longer used.
func (s *Sessions) deletePolicy(ctx context.Context, name string) error {
	return s.server.DeletePolicy(ctx, &api.DeletePolicyRequest{Policy: &api.Policy{Name: name}, All: true})
}

// assignPolicy changes the export policy of a session, and sends the affected routes to the router.
func (s *Sessions) assignPolicy(ctx context.Context, router netip.Addr, name string) error {
	err := s.server.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{Assignment: exportBy(router.String(), name)})
	if err != nil {
		return err
	}
	return s.server.ResetPeer(ctx, &api.ResetPeerRequest{Address: router.String(), Soft: true, Direction: api.ResetPeerRequest_DIRECTION_OUT})
}

func exportBy(router, policy string) *api.PolicyAssignment {
	return &api.PolicyAssignment{Name: router, Direction: api.PolicyDirection_POLICY_DIRECTION_EXPORT, Policies: []*api.Policy{{Name: policy}},
		DefaultAction: api.RouteAction_ROUTE_ACTION_REJECT}
}
