package proxy

// Drains, the memory limit, reloads and failed checks find the handlers of connections by type assertions.
var (
	_ = []drainer{(*http1Downstream)(nil), (*http2Session)(nil), (*tlsDownstream)(nil)}
	_ = []serverUser{(*directFlow)(nil), (*side)(nil), (*http1Upstream)(nil), (*http2Link)(nil)}
	_ = []interface {
		memoryHolder
		downstreamHandler
	}{(*http1Downstream)(nil), (*http2Session)(nil), (*tlsDownstream)(nil), (*tcpDownstream)(nil), (*side)(nil)}
)
