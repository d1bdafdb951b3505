package proxy

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// sessions maps the servers of a pool to cookie values. All distributors compute the same values, and they survive a reload.
type sessions struct {
	values []string       // by index of the server
	server map[string]int // by value
}

// sessionsOf returns nil if the pool has no sticky sessions.
func sessionsOf(p *distconf.Pool) *sessions {
	if p.StickyCookie == "" {
		return nil
	}
	s := &sessions{server: make(map[string]int, len(p.Servers))}
	for i := range p.Servers {
		value := strconv.FormatUint(xxhash.Sum64String(p.Name+" "+p.Servers[i].Endpoint().String()), 36)
		s.values = append(s.values, value)
		s.server[value] = i
	}
	return s
}

// sessionServer returns the server that the session cookie of the current request names, or -1.
func (a *attempt) sessionServer() int {
	if at := a.site.sessions[a.pool]; at != nil {
		if value, ok := a.client.w.query.Cookie(a.config().StickyCookie, 0); ok {
			if member, known := at.server[string(value)]; known {
				return member
			}
		}
	}
	return -1
}

// appendSession appends the line with the session cookie, unless the client already has it. Shared caches must not store the response h
// then, or they would send all their clients to one server.
func (x *exchange) appendSession(b []byte, h *message.Header) []byte {
	t := &x.trip
	at := t.site.sessions[t.pool]
	if at == nil || t.session == t.member {
		return b
	}
	b = append(append(b, "Set-Cookie: "...), t.config().StickyCookie...)
	b = append(append(b, '='), at.values[t.member]...)
	b = append(t.config().Sticky.AppendAttributes(b, x.https), "\r\n"...)
	if x.changes.removes("cache-control") || !h.Lists("Cache-Control", "private") && !h.Lists("Cache-Control", "no-store") {
		removePublic(h)
		b = message.AppendLine(b, "Cache-Control", "private")
	}
	return b
}

// removePublic removes the directive public from Cache-Control.
func removePublic(h *message.Header) {
	if !h.Lists("Cache-Control", "public") {
		return
	}
	h.RemoveFunc(func(f *message.Field) bool {
		if !f.Is("cache-control") {
			return false
		}
		rest := slices.DeleteFunc(bytes.Split(f.Value, []byte{','}), func(directive []byte) bool {
			return bytes.EqualFold(message.TrimSpace(directive), []byte("public"))
		})
		f.Value, f.Line = message.TrimSpace(bytes.Join(rest, []byte{','})), nil
		return len(rest) == 0
	})
}
