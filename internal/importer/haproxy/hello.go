package haproxy

// awaitsHello reports whether HAProxy waits for the ClientHello at a rule. It only waits at a tcp-request content rule whose result is
// still open, so any other term may end the wait early.
func (t *translator) awaitsHello(l *line, c condition, s state) bool {
	if l.word(0) != "tcp-request" || l.word(1) != "content" || s.proxy.last("tcp-request", "inspect-delay") == nil {
		return false
	}
	found := false
	for _, all := range c.anyOf {
		for _, x := range all {
			for _, acl := range s.definitions(x) {
				if sample, _ := parseSample(acl.word(2)); sample.fetch != "ssl_hello_type" && sample.fetch != "ssl_sni" {
					return false
				}
				found = true
			}
		}
	}
	return found
}

// readHello records that a condition depends on the ClientHello.
func (t *translator) readHello(s state) {
	t.readsHello = true
	if !s.helloAwaited && !t.http {
		t.bind.st.Approximate("HAProxy may evaluate a condition before the ClientHello has arrived, and a distributor always waits for it; " +
			"a rule that matched only by chance now always applies")
	}
}
