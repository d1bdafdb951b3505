package haproxy

import (
	"cmp"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// frontendTimeouts returns a timeout of each frontend with mode http.
func (t *translator) frontendTimeouts(name string, byDefault time.Duration) (out []proxymodel.WrittenTimeout) {
	for _, s := range t.all {
		if (s.kind == "frontend" || s.kind == "listen") && s.mode() == "http" && !s.disabled() {
			l := s.last("timeout", name)
			out = append(out, proxymodel.WrittenTimeout{Duration: cmp.Or(l.timeout(), byDefault), By: l.statement()})
		}
	}
	return out
}

// setClientTimeout sets the longest client timeout at the top of the file. The routes of the other frontends override it.
func (t *translator) setClientTimeout() {
	for _, x := range t.frontendTimeouts("client", 0) {
		t.site.Globals.Timeouts.Client = max(t.site.Globals.Timeouts.Client, x.Duration)
	}
}

func (t *translator) setListenerTimeouts() {
	defaults := &distconf.DefaultTimeouts
	request, keepAlive := t.frontendTimeouts("http-request", defaults.Request), t.frontendTimeouts("http-keep-alive", defaults.KeepAlive)
	for i, client := range t.frontendTimeouts("client", 0) { // HAProxy uses the next more general timeout for a missing one
		if request[i].By == nil {
			client.By.Differs("timeouts: request limits the wait for a header instead")
		}
		if keepAlive[i].By == nil {
			cmp.Or(request[i].By, client.By).Differs("timeouts: keep_alive limits the pause between requests instead")
		}
	}
	t.site.SetListenerTimeouts(request, keepAlive)
}

// routeTimeouts returns the timeouts between the frontend and the selected backend.
func (t *translator) routeTimeouts(s state) (out proxymodel.RouteTimeouts) {
	client := t.front.last("timeout", "client")
	server := cmp.Or(s.timeouts.server, s.backend.last("timeout", "server"))
	tunnel := cmp.Or(s.timeouts.tunnel, s.backend.last("timeout", "tunnel"))
	out.Tunnel = tunnel.timeout()
	if !t.http {
		if tunnel == nil { // the side that expires first closes the connection
			out.Tunnel = cmp.Or(min(client.timeout(), server.timeout()), client.timeout(), server.timeout())
		}
		return out
	}
	out.Tunnel = max(out.Tunnel, server.timeout()) // HAProxy does not treat an event stream as a tunnel
	own := time.Duration(0)
	if t.front.mode() == "http" {
		own = client.timeout()
	}
	if out.Tunnel == 0 && own > distconf.DefaultTimeouts.Tunnel {
		out.Tunnel = own
	}
	if shared := t.site.Globals.Timeouts.Client; own != shared {
		out.Client = cmp.Or(own, distconf.DefaultTimeouts.Client)
	}
	idle := cmp.Or(out.Tunnel, distconf.DefaultTimeouts.Tunnel)
	why := "WebSockets and event streams have the same timeout, which is " + proxymodel.FormatDuration(idle)
	if server.timeout() < idle {
		server.statement().Differs(why)
	}
	if cmp.Or(tunnel.timeout(), own) < idle {
		cmp.Or(tunnel, client).statement().Differs(why)
	}
	return out
}
