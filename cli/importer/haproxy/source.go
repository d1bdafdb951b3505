package haproxy

import (
	"errors"
	"regexp"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// lastAddress matches the samples that return the last address in a header field.
var lastAddress = regexp.MustCompile(`^(?:req\.)?hdr(?:_ip)?\(([\w-]+)(?:,-1)?\)$`)

var (
	errSetSource = errors.New("a listener takes the client's address from the end of one unchanged field, only depending on the " +
		"proxy's network, and does not limit that proxy's connections")
	errProxyAddress = errors.New("routes only see the address that set-src assigns, not the proxy's")
)

// trustProxies translates the frontend's first http-request set-src, if a listener can express it.
func (t *translator) trustProxies(to *proxymodel.Listener) {
	rules := t.front.inherited("http-request", "set-src")
	if rules == nil || t.front.mode() != "http" || to.MaxPerClient > 0 {
		return
	}
	l := rules[0]
	_, c, err := splitRule(l.words)
	m := lastAddress.FindStringSubmatch(l.word(2))
	if err != nil || l.err != nil || m == nil {
		return
	}
	_, c = findCriterion(regexp.MustCompile(`^(?:req\.)?hdr\((?i:`+m[1]+`)\) -m found$`), c, state{proxy: t.front}) // that is implied
	if networks := t.test(c, l, state{proxy: t.front}).Networks(); networks != nil {
		to.ForwardedFrom, to.ClientHeader, t.setSource = networks, m[1], l
		t.trusted = proxymodel.Proxies{Networks: networks, ClientHeader: m[1]}
	}
}

// applySource evaluates the rule that trustProxies has translated.
func (r *rule) applySource(s state) proxymodel.Rules {
	if added, original := s.field(r.trusted.ClientHeader); added != nil || !original {
		return proxymodel.Close(r.st, errSetSource)
	}
	r.st.Differs(proxymodel.InvalidClient)
	s.sourceSet = true
	return r.next(s)
}

// seesProxy reports whether src is still the address of the proxy in front.
func (t *translator) seesProxy(s state) bool { return t.setSource != nil && !s.sourceSet }
