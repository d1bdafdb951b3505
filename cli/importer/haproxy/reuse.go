package haproxy

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// closeAfterRequests marks the pool of a backend for single_request if the backend or the current frontend turns off the reuse of
// connections to servers. The pool gets it for all frontends, because a second pool would double the limits of its servers.
func (t *translator) closeAfterRequests(backend *section, pool string) {
	lines := []*line{backend.closeOption(), t.front.closeOption()}
	if l := backend.last("http-reuse"); l.word(1) == "never" {
		lines = append(lines, l)
	}
	lines = slices.DeleteFunc(lines, func(l *line) bool { return l == nil })
	if len(lines) == 0 {
		return
	}
	p := t.site.Pool(pool)
	if p == nil || strings.HasPrefix(p.Protocol, "h2") {
		return
	}
	t.singleRequest = append(t.singleRequest, p)
	for _, l := range lines {
		l.st.Differs(proxymodel.SingleRequest)
		if l.word(1) == "httpclose" || l.word(1) == "forceclose" {
			l.st.Differs(keepsClients)
		}
	}
}

const keepsClients = "connections to clients are kept"

// closeOption returns the option in force that closes connections after each request, or nil. The modes replace each other.
func (s *section) closeOption() (out *line) {
	for _, l := range s.inherited() {
		switch l.keyword() {
		case "option:http-server-close", "option:httpclose", "option:forceclose":
			out = l
		case "option:http-keep-alive":
			out = nil
		case "no":
			if l.word(2) == out.word(1) {
				out = nil
			}
		}
	}
	return out
}
