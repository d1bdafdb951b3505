//go:build kernel && bench

package faulttest

import (
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

// The kinds of sites whose checks fetch a page, with the timeout that drover init writes.
const (
	withPages      = "HTTP checks"
	withDeployment = "health page" // with on_fail: remove_if_lost, or inhibit_on_failure
)

func hasPages(kind string) bool { return kind == withPages || kind == withDeployment }

// pageEvents concern the page that the checks fetch, or a host that returns soon. The applications keep serving their clients.
var pageEvents = []event{
	{name: "pages-are-slow", site: withPages, breaks: true, reports: "service_down", inject: func(s *site) {
		s.stopApps(s.backends[0])
		s.setPages(pageFault{delay: 4 * time.Second}, s.backends...)
		time.Sleep(10 * time.Second) // until the checks have failed
	}},
	{name: "pages-fail-briefly", site: withPages, outage: slowFailover, brief: true, routine: true, inject: func(s *site) {
		s.briefly(2*time.Second, func() { s.setPages(pageFault{unavailable: true}, s.backends...) })
	}},
	{name: "deployment", site: withDeployment, brief: true, routine: true, inject: func(s *site) {
		s.briefly(15*time.Second, func() { s.setPages(pageFault{unavailable: true}, s.backends[0]) })
	}},
	{name: "server-pauses", site: withPages, brief: true, routine: true, inject: func(s *site) {
		last := s.backends[len(s.backends)-1]
		s.briefly(4*time.Second, func() {
			s.drop(100, last)
			s.freezeDaemons(last)
		})
	}},
}

// pageFault is how the page of a server fails.
type pageFault struct {
	delay       time.Duration
	unavailable bool
}

// pageFaults has a [pageFault] for each *host.
type pageFaults struct{ sync.Map }

// setPages makes the pages of servers fail until the repair.
func (s *site) setPages(f pageFault, hosts ...*host) {
	for _, h := range hosts {
		s.pages.Store(h, f)
	}
	s.repairs = append(s.repairs, s.pages.Clear)
}

// servePage adds the page to the application of a server.
func (s *site) servePage(h *host, app net.Listener) net.Listener {
	return s.serveChecks(h, app, func(w http.ResponseWriter, _ *http.Request) {
		stored, _ := s.pages.Load(h)
		f, _ := stored.(pageFault)
		time.Sleep(f.delay)
		if f.unavailable {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
}

// checkKeys returns the keys of the service for its checks.
func (s *site) checkKeys() string {
	page := fmt.Sprintf("checks: {type: http, port: %d, timeout: 3s}", healthPort)
	switch s.kind {
	case withPages:
		return page
	case withDeployment:
		return page + ", health: {on_fail: remove_if_lost}"
	}
	return "checks: tcp"
}

// keepalivedCheck returns the equivalent of [site.checkKeys] for one real server.
func (s *site) keepalivedCheck() string {
	page := fmt.Sprintf("  HTTP_GET {\n   url {\n    path /\n   }\n   connect_port %d\n", healthPort) +
		"   connect_timeout 3\n   retry 2\n   delay_before_retry 0.2\n  }\n"
	switch s.kind {
	case withPages:
		return page
	case withDeployment:
		return "  inhibit_on_failure\n" + page
	}
	return "  TCP_CHECK {\n" + keepalivedTimers + "  }\n"
}
