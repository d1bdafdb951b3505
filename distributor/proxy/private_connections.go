package proxy

import (
	"bytes"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// With NTLM and Negotiate, a server authenticates a connection instead of a request (RFC 4559, section 6). Such a connection belongs to
// one client connection: it gets that client's further requests and no others, and is closed with it.

// authenticatesConnection reports whether a field with credentials or challenges uses one of these schemes.
func authenticatesConnection(h *message.Header, name string) bool {
	for i := range h.Fields {
		if !h.Fields[i].Is(name) {
			continue
		}
		for item := range bytes.SplitSeq(h.Fields[i].Value, []byte{','}) {
			item = message.TrimSpace(item)
			for _, scheme := range [...]string{"NTLM", "Negotiate", "Nego2", "Kerberos"} {
				if len(item) >= len(scheme) && bytes.EqualFold(item[:len(scheme)], message.Bytes(scheme)) {
					return true
				}
			}
		}
	}
	return false
}

// connectionsTo returns the connections that the client may use for a server: its private ones if it has any, or if tie is true, and
// otherwise the shared ones.
func (c *client) connectionsTo(shared *server, tie bool) *server {
	for _, own := range c.private {
		if own.endpoint == shared.endpoint {
			return own
		}
	}
	if !tie {
		return shared
	}
	own := &server{endpoint: shared.endpoint, private: true, retired: c.Closed()}
	c.private = append(c.private, own)
	c.watchClose()
	return own
}

// tiedMember returns the server of the pool to which the client has had private connections last, or -1.
func (a *attempt) tiedMember() int {
	for i := len(a.client.private) - 1; i >= 0; i-- {
		for member := range a.config().Servers {
			if a.endpoint(member) == a.client.private[i].endpoint {
				return member
			}
		}
	}
	return -1
}
