// Package distributor is the directory of the layer-7 proxy, and has no code of its own. To the directors, a distributor is an ordinary
// real server. A connection belongs to one event loop for its whole life.
//
//	server                             runs the rest, with its configuration, API, page and cluster membership
//	loop                               the event loops, with sockets, timers and TLS
//	proxy                              the way of a request or connection, from downstream to upstream; start with exchange.go
//	http1, http2, proxyproto           the protocols, without sockets
//	route, balance                     which pool gets a request, and which of its servers
//	check, resolve, acme, passwords    slow work outside of the loops: health checks, DNS, certificates, password hashes
//	stats, accesslog, requestwatch     counters, the log, and whether clients are served
//
// Its file format is internal/conf/distconf.
package distributor
