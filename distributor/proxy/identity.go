package proxy

import (
	"bytes"
	"slices"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// identityFields are the names of the header fields in which the distributor reports who a client is, other than X-Forwarded-*: those of
// copy_headers, and those that rules derive from a user name, a client certificate or address. A client must not supply them.
//
// The names apply to all pools and listeners, because one application may be behind several of them.
type identityFields struct {
	names fieldNames
	// restrictsPaths has the listeners, by index, whose clients must not name another path in one of pathOverrides.
	restrictsPaths []bool
}

// pathOverrides are the fields from which some applications take the path of a request.
var pathOverrides = fieldNames{"x-original-url", "x-rewrite-url"}

// fieldNames is a set of header field names in lower case.
type fieldNames []string

// contains reports whether an application could take name for one of the names.
func (names fieldNames) contains(name []byte) bool {
	for _, n := range names {
		if message.Alike(name, n) {
			return true
		}
	}
	return false
}

func (names *fieldNames) add(more ...string) {
	for _, name := range more {
		name = strings.ToLower(name)
		if !isCredential(name) && name != "host" && !message.Alike([]byte(name), "content-length") && !slices.Contains(*names, name) {
			*names = append(*names, name)
		}
	}
}

// isCredential reports whether a field, whose name is in lower case, proves an identity instead of asserting it. Such fields come from
// clients, and are only replaced on routes that set them.
func isCredential(name string) bool { return name == "authorization" || name == "cookie" }

func identityFieldsOf(f *distconf.File) *identityFields {
	id := &identityFields{restrictsPaths: make([]bool, len(f.Listeners))}
	for l := range f.Listeners {
		if !f.Listeners[l].Protocol.Requests() {
			continue
		}
		id.restrictsPaths[l] = f.RestrictsPaths(l)
		for i := range f.Routes {
			if f.Fits(&f.Routes[i], l) {
				id.names.add(identityFieldsOfRoute(&f.Listeners[l], &f.Routes[i])...)
			}
		}
	}
	return id
}

func identityFieldsOfRoute(l *distconf.Listener, rt *distconf.Route) fieldNames {
	var copied fieldNames
	for _, p := range [...]*distconf.Policy{l.Policy, rt.Policy} {
		if p != nil && p.ForwardAuth != nil {
			for _, f := range p.ForwardAuth.Copy {
				copied.add(f.To)
			}
		}
	}
	names := slices.Clone(copied)
	isIdentity := func(p distconf.Part) bool {
		return p.Of == distconf.OfUser || ofCertificate(p.Of) || p.Of == distconf.OfHeader && copied.contains([]byte(p.Text))
	}
	isAddress := func(p distconf.Part) bool { return p.Of == distconf.OfClient }
	for _, rules := range [...]*distconf.HeaderRules{l.RequestHeaders, rt.RequestHeaders} {
		if rules == nil {
			continue
		}
		for _, f := range rules.Add {
			// X-Forwarded-* and its like have rules of their own, which accept them from trusted proxies.
			if slices.ContainsFunc(f.Value, isIdentity) || slices.ContainsFunc(f.Value, isAddress) && !isForwardedField([]byte(f.Name)) {
				names.add(f.Name)
			}
		}
	}
	return names
}

// hideIdentity marks which received fields are hidden: those that no client may send, and X-Forwarded-* and its like if forwarded is true.
// It reports whether there are any.
func (x *exchange) hideIdentity(h *message.Header, forwarded bool) (hides bool) {
	names, guardsPath := x.site.identity.names, x.site.identity.restrictsPaths[x.listenerIndex]
	for i := range h.Fields {
		f := &h.Fields[i]
		f.Flags &^= message.Hidden
		if f.Flags&message.Added != 0 {
			continue
		}
		ofProxies := forwarded && x.describesClient(f.Name)
		ofProxies = ofProxies || (guardsPath && pathOverrides.contains(f.Name))
		if names.contains(f.Name) || (ofProxies && !x.trusts(f.Name)) {
			f.Flags |= message.Hidden
			hides = true
		}
	}
	return hides
}

// trusts reports whether a forwarded field comes from a trusted proxy. Such a proxy replaces the usual spelling, but may pass on others.
func (x *exchange) trusts(name []byte) bool {
	return x.trusted && (!bytes.ContainsAny(name, "!#$%&'*+.^_`|~") || bytes.EqualFold(name, message.Bytes(x.listener.ClientHeader)))
}

// describesClient reports whether only trusted proxies may send a field.
func (x *exchange) describesClient(name []byte) bool {
	return isForwardedField(name) || message.Alike(name, x.listener.ClientHeader)
}

// filterTrailers removes identity fields, and those that header rules set or remove, from the trailers of a request. Some servers merge
// trailers into the header.
func (x *exchange) filterTrailers(h *message.Header) {
	names, guardsPath := x.site.identity.names, x.site.identity.restrictsPaths[x.listenerIndex]
	var changes headerChanges
	changes.rules[0] = x.listener.RequestHeaders
	if x.route != nil {
		changes.rules[1] = x.route.RequestHeaders
	}
	h.RemoveFunc(func(f *message.Field) bool {
		reserved := names.contains(f.Name) || (guardsPath && pathOverrides.contains(f.Name))
		return reserved || x.describesClient(f.Name) || changes.removesFromRequest(f)
	})
}

// filterEarlyTrailers filters trailers that have waited for the steps, because they may have arrived before the route was known.
func (x *exchange) filterEarlyTrailers() {
	w, body := x.client.w, &x.trip.body
	h := body.part(w).Trailers
	x.filterTrailers(h)
	w.packed = h.Pack(w.packed[:0])
	body.trailers = append(body.trailers[:0], w.packed...)
}

// isForwardedField reports whether an application could take name for X-Forwarded-*, X-Real-IP or Forwarded.
func isForwardedField(name []byte) bool {
	const prefix = "x-forwarded-"
	if len(name) > len(prefix) {
		return message.Alike(name[:len(prefix)], prefix)
	}
	return message.Alike(name, "x-real-ip") || message.Alike(name, "forwarded")
}
