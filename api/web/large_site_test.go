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

	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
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
				"condition": "serving", "weight": 1, "counts": counts, "traffic": traffic})
			if j < dead {
				servers[j]["state"], servers[j]["condition"] = "out", "failed"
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

// serveSite serves the page of a director with the services and the verdict that site returns, and returns its URL.
func serveSite(t *testing.T, site func() (list, verdict object)) string {
	t.Helper()
	parts := append(slices.DeleteFunc(slices.Clone(directorParts), func(p Part) bool { return p.Name == "services" || p.Name == "verdict" }),
		Part{Name: "services", Get: func(context.Context) (any, error) { list, _ := site(); return list, nil }},
		Part{Name: "verdict", Get: func(context.Context) (any, error) { _, v := site(); return v, nil }})
	a := nettest.Free(t)
	run(t, charted(Options{Kind: "director", Source: recorded(t, "calm"), Parts: parts}),
		httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	return "http://" + a.String()
}

//test:page-test
func TestTwoHundredServices(t *testing.T) {
	var dead atomic.Int32
	url := serveSite(t, func() (object, object) { return largeSite(int(dead.Load())) })
	b := newBrowser(t, false)
	const rows = "return `(${document.querySelectorAll('.rows > *').length} rows, ${document.querySelectorAll('.rows table').length} open)`"
	for _, width := range []int{1280, 390} {
		dead.Store(0)
		b.open(url, width, 660)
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

// The recorded values remain 0, as with a busy daemon that records rarely.
//
//test:page-test
func TestChartsFollowLiveValues(t *testing.T) {
	const endOfLine = `const chart = document.querySelector('[data-key="chart Servers out of service"]');
		const y = (path) => path.getPointAtLength(path.getTotalLength()).y;
		const [bottom, , top] = [...chart.querySelectorAll(".grid")].map(y), scale = chart.querySelectorAll("text")[1].textContent;
		return "ends at " + Math.round(scale * (bottom - y(chart.querySelector(".line"))) / (bottom - top))`
	var dead atomic.Int32
	url := serveSite(t, func() (object, object) { return largeSite(int(dead.Load())) })
	b := newBrowser(t, false)
	b.open(url, 1280, 900)
	for _, span := range []string{"hour", "day"} {
		b.Await(endOfLine, "ends at 0")
		b.Click("[data-range=" + span + "]")
		for _, n := range []int32{3, 1, 0} {
			dead.Store(n)
			b.Await(endOfLine, fmt.Sprint("ends at ", n))
		}
	}
}

// unnamedSite is a large site whose services and real servers only have addresses, which start with prefix and end with suffix.
func unnamedSite(prefix, suffix string) (list, verdict object) {
	list, verdict = largeSite(2)
	for i, s := range list["services"].([]object) {
		s["service"] = fmt.Sprintf("TCP %s100%s:%d", prefix, suffix, 18000+i)
		s["name"] = s["service"]
		for j, d := range s["servers"].([]object) {
			d["server"] = fmt.Sprintf("%s%d%s:18443", prefix, 201+j, suffix)
			d["name"] = d["server"]
		}
	}
	for j, p := range verdict["problems"].([]object) {
		p["server"] = fmt.Sprintf("%s%d%s:18443", prefix, 201+j, suffix)
	}
	return list, verdict
}

//test:page-test
func TestPortsAreNotCutOff(t *testing.T) {
	const cutOff = `const cut = new Set(), texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
		for (let text; (text = texts.nextNode()); ) {
			if (!text.parentElement.checkVisibility()) continue;
			if (/(192\.168|2001:)\S*…$/.test(text.data)) cut.add(text.data);
			if (!/:18\d{3}/.test(text.data)) continue;
			const range = new Range();
			range.selectNode(text);
			for (let e = text.parentElement; e && getComputedStyle(e).overflowX !== "auto"; e = e.parentElement) {
				const clips = getComputedStyle(e).overflowX === "hidden" || e === document.body;
				if (clips && range.getBoundingClientRect().right > e.getBoundingClientRect().right + 1) cut.add(text.data);
			}
		}
		return [...cut].join("\n")`
	b := newBrowser(t, false)
	for prefix, suffix := range map[string]string{"192.168.100.": "", "[2001:db8:1000:2000::": "]"} {
		url := serveSite(t, func() (object, object) { return unnamedSite(prefix, suffix) })
		for _, width := range []int{1280, 800, 390} {
			b.open(url, width, 900)
			b.Await("return document.querySelector('.rows').innerText", ":18000")
			b.Click(".rows summary")
			b.Await("return document.querySelector('.rows table').innerText", ":18443")
			b.picture(fmt.Sprintf("unnamed-%d-%d", len(prefix), width))
			if got := b.Run(cutOff); got != "" {
				t.Errorf("cut off at %d pixels:\n%s", width, got)
			}
		}
	}
}
