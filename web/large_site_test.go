//go:build soak

package web

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/nettest"
	"github.com/drover-lb/drover/web/settings"
)

type object = map[string]any

// largeSite returns the services and the verdict of a director with 200 services on three real servers. Some servers are dead.
func largeSite(dead int) (list, verdict object) {
	services, problems := []object{}, []object{}
	counts, traffic := object{"active": 3, "inactive": 9}, object{"connections": 0, "in_bytes": 0, "out_bytes": 0}
	for i := range 200 {
		name, state := fmt.Sprint("shop", i), "in"
		var servers []object
		for j := range 3 {
			servers = append(servers, object{"name": fmt.Sprint("web", j), "server": fmt.Sprintf("10.0.2.%d:443", j+1), "state": "in",
				"weight": 1, "counts": counts, "traffic": traffic})
			if j < dead {
				servers[j]["state"] = "out"
			}
		}
		if dead == len(servers) {
			state = "out"
			problems = append(problems, object{"code": "service_down", "severity": "critical", "service": name,
				"text": "service " + name + " serves no clients", "cause": "no real server is available"})
		}
		services = append(services, object{"name": name, "service": fmt.Sprintf("TCP 10.0.1.%d:443", i+1), "state": state, "servers": servers,
			"counts": counts, "traffic": traffic})
	}
	for j := range dead {
		problems = append(problems, object{"code": "server_down", "severity": "degraded", "server": fmt.Sprint("web", j),
			"text": fmt.Sprintf("real server web%d is down", j), "cause": "the tcp check failed (connection refused)"})
	}
	return object{"when": time.Now(), "services": services}, object{"state": []string{"healthy", "degraded", "degraded", "critical"}[dead],
		"summary": []string{"", "1 real server out", "2 real servers out", "200 services out"}[dead],
		"counts":  "200 of 200 services in, 600 of 600 real servers in", "problems": problems}
}

//test:page-test
func TestTwoHundredServices(t *testing.T) {
	var dead atomic.Int32
	parts := append(slices.DeleteFunc(slices.Clone(directorParts), func(p Part) bool { return p.Name == "services" || p.Name == "verdict" }),
		Part{Name: "services", Get: func(context.Context) (any, error) { list, _ := largeSite(int(dead.Load())); return list, nil }},
		Part{Name: "verdict", Get: func(context.Context) (any, error) { _, v := largeSite(int(dead.Load())); return v, nil }})
	a := nettest.Free(t)
	run(t, charted(Options{Kind: "director", Source: recorded(t, "calm"), Parts: parts}),
		settings.Options{Written: true, Listen: []netip.AddrPort{a}})
	b := newBrowser(t, false)
	const rows = "return `(${document.querySelectorAll('.rows > *').length} rows, ${document.querySelectorAll('.rows table').length} open)`"
	for _, width := range []int{1280, 390} {
		dead.Store(0)
		b.open("http://"+a.String(), width, 660)
		b.AwaitOnScreen("#verdict p", " 3 of 3 real servers in")
		for _, n := range []int32{1, 3} {
			dead.Store(n)
			// The recorded values remain 0.
			b.Await("return document.querySelector('.figures').textContent", fmt.Sprint("Servers out of service ", n))
			b.AwaitOnScreen("#verdict .cause", "connection refused")
			b.Await(rows, "(20 rows, 0 open)")
			b.Await("const e = document.documentElement; return e.scrollHeight < 5000 && e.scrollWidth <= e.clientWidth", "true")
			b.picture(fmt.Sprintf("200-services-%d-dead-%d", n, width))
		}
		b.AwaitOnScreen("#verdict summary", "199 similar")
		b.AwaitOnScreen("#find", "")
		b.Click(".rows summary")
		b.Await(rows, "(20 rows, 1 open)")
		b.Click("[data-complete=services]")
		b.Await(rows, "(200 rows, 1 open)")
		b.Type("#find", "shop173")
		b.Await(rows, "(1 rows, 1 open)")
		b.AwaitOnScreen(".rows summary", "shop173")
	}
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}
