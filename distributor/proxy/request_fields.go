package proxy

import (
	"bytes"
	"net/netip"
	"strconv"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// requestFor returns the request for the servers of a pool. It is valid until the worker builds the next message.
func (x *exchange) requestFor(pool int) *message.Request {
	w, p := x.client.w, &x.site.file.Pools[pool]
	if x.hides { // a pool without client_fields gets the client's own
		x.hideIdentity(&x.request.Header, p.ForwardedFor || p.Forwarded)
	}
	r := &w.outgoing
	r.CopyFrom(x.request)
	changes, lines := x.requestChanges(w.added[:0])
	begin := len(lines)
	var replaced distconf.ForwardedFields
	setsHost := false
	if !changes.none() {
		r.RemoveFunc(changes.removesFromRequest)
		for _, rules := range changes.rules {
			if rules != nil {
				replaced, setsHost = replaced|rules.Forwarded, setsHost || rules.Host
			}
		}
	}
	if !setsHost {
		lines = x.appendMissingHost(lines)
	}
	if p.ForwardedFor {
		lines = x.appendForwardedFields(lines, r, replaced)
		if x.stripped { // after the prefixes of outer proxies
			lines = message.AppendLine(lines, "X-Forwarded-Prefix", x.route.StripPrefix)
		}
	}
	if p.Forwarded && replaced&distconf.Forwarded == 0 {
		lines = x.appendForwarded(lines)
	}
	w.added = changes.appendAdded(lines, 0)
	r.AddLines(w.added[begin:])
	return r
}

// requestChanges returns the header rules for the request. It appends the lines with placeholders to space, and returns that too.
func (x *exchange) requestChanges(space []byte) (headerChanges, []byte) {
	var changes headerChanges
	space = changes.set(0, x, x.listener.RequestHeaders, space)
	space = changes.set(1, x, x.route.RequestHeaders, space)
	return changes, space
}

// appendMissingHost appends a Host field if the request has none, which HTTP/1.0 allows.
func (x *exchange) appendMissingHost(b []byte) []byte {
	if x.version != versionHTTP10 || x.request.Has("host") {
		return b
	}
	return append(x.client.listener.Address.AppendTo(append(b, "Host: "...)), "\r\n"...)
}

// appendForwardedFields appends the X-Forwarded fields, except those that rules replace or a trusted proxy has sent. out is the
// request that gets them.
func (x *exchange) appendForwardedFields(b []byte, out *message.Request, replaced distconf.ForwardedFields) []byte {
	c, r := x.client, x.request
	missing := func(f distconf.ForwardedFields, name string) bool {
		return replaced&f == 0 && (!x.trusted || !r.Has(name))
	}
	if replaced&distconf.XForwardedFor == 0 {
		b = x.appendForwardedFor(b, out)
	}
	if missing(distconf.XForwardedProto, "X-Forwarded-Proto") {
		b = message.AppendLine(b, "X-Forwarded-Proto", c.scheme())
	}
	if len(r.Host) > 0 && missing(distconf.XForwardedHost, "X-Forwarded-Host") {
		b = message.AppendLine(b, "X-Forwarded-Host", r.Host)
	}
	if missing(distconf.XForwardedPort, "X-Forwarded-Port") {
		b = append(x.appendClientPort(append(b, "X-Forwarded-Port: "...)), "\r\n"...)
	}
	return b
}

// appendForwardedFor appends X-Forwarded-For. It moves the lines of a trusted proxy there from out, because many servers read only one.
func (x *exchange) appendForwardedFor(b []byte, out *message.Request) []byte {
	b = append(b, "X-Forwarded-For: "...)
	if x.trusted {
		out.RemoveFunc(func(f *message.Field) bool {
			moves := f.Is("x-forwarded-for") && f.Forwarded()
			if moves && len(f.Value) > 0 {
				b = append(append(b, f.Value...), ", "...)
			}
			return moves
		})
	}
	return append(x.forwardedFor().AppendTo(b), "\r\n"...)
}

// forwardedFor returns the address that servers get as the last hop. A proxy that sets client_header need not list the client elsewhere.
func (x *exchange) forwardedFor() netip.Addr {
	if x.listener.ClientHeader != "" && x.address.IsValid() {
		return x.address.WithZone("")
	}
	return x.client.from.Addr()
}

// requestedHost returns the host and port that the client has requested, as far as trusted proxies report them.
func (x *exchange) requestedHost() []byte {
	if x.trusted {
		if host := firstElement(x.request.Get("X-Forwarded-Host")); len(host) > 0 {
			return host
		}
	}
	return x.request.Host
}

// appendClientPort appends the port that the client has used: the port in its host, or the default of its scheme. The listener's port
// can differ from it behind a proxy or a port mapping.
func (x *exchange) appendClientPort(b []byte) []byte {
	host := x.requestedHost()
	_, port := splitPort(host)
	switch {
	case len(port) > 0:
		return append(b, port...)
	case len(host) == 0:
		return strconv.AppendUint(b, uint64(x.client.listener.Address.Port()), 10)
	case x.https:
		return append(b, "443"...)
	}
	return append(b, "80"...)
}

// splitPort splits an authority into its host and the digits of its port, which may be empty.
func splitPort(authority []byte) (host, port []byte) {
	i := len(authority)
	for i > 0 && '0' <= authority[i-1] && authority[i-1] <= '9' {
		i--
	}
	if i == 0 || authority[i-1] != ':' {
		return authority, nil
	}
	return authority[:i-1], authority[i:]
}

// appendForwarded appends the Forwarded field (RFC 7239).
func (x *exchange) appendForwarded(b []byte) []byte {
	b = append(b, "Forwarded: for="...)
	if a := x.forwardedFor(); a.Is4() {
		b = a.AppendTo(b)
	} else {
		b = append(a.AppendTo(append(b, `"[`...)), `]"`...)
	}
	if host := x.request.Host; len(host) > 0 && !bytes.ContainsAny(host, `"\`) {
		b = append(b, `;host="`...)
		b = append(append(b, host...), '"')
	}
	b = append(b, ";proto="...)
	return append(append(b, x.client.scheme()...), "\r\n"...)
}
