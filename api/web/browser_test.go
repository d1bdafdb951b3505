//go:build soak

package web

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/webdriver"
)

// These tests show recorded responses of directors in Chromium; examples/testdata/soak/page records smaller ones. DROVER_PAGE_OUT is a directory for
// screenshots, DROVER_AXE the file axe.min.js of axe-core, which then checks accessibility.

// recorded responds like a daemon at one moment, with advancing time.
func recorded(t *testing.T, name string) http.Handler {
	t.Helper()
	b := []byte(filetest.Read(t, "testdata/"+name+".json"))
	var parts map[string]map[string]any
	var lists map[string]json.RawMessage
	if err := json.Unmarshal(b, &lists); err != nil {
		t.Fatal(err)
	}
	parts = make(map[string]map[string]any)
	for k, v := range lists {
		var m map[string]any
		if json.Unmarshal(v, &m) == nil {
			parts[k] = m
		}
	}
	var asked atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := strings.TrimPrefix(r.URL.Path, "/v1/")
		if key == "verdict" { // a test of package verdict keeps it up to date
			http.ServeFile(w, r, "testdata/"+name+".verdict.json")
			return
		}
		m, isMap := parts[key]
		if !isMap {
			w.Write(lists[key])
			return
		}
		if status, refused := m["status"].(float64); refused && m["no_answer"] != nil {
			w.WriteHeader(int(status))
			json.NewEncoder(w).Encode(map[string]any{"error": m["no_answer"]})
			return
		}
		out := make(map[string]any)
		for k, v := range m {
			out[k] = v
		}
		if when, err := time.Parse(time.RFC3339, fmt.Sprint(m["when"])); err == nil {
			out["when"] = when.Add(time.Duration(asked.Add(1)) * time.Second)
		}
		json.NewEncoder(w).Encode(out)
	})
}

var directorParts = []Part{{Name: "status", Path: "/v1/status"}, {Name: "verdict", Path: "/v1/verdict"},
	{Name: "cluster", Path: "/v1/cluster"}, {Name: "services", Path: "/v1/services"}, {Name: "routing", Path: "/v1/routing"},
	{Name: "events", Path: "/v1/events"}, {Name: "history", Path: "/v1/history"}}

// browser is a window of Chromium.
type browser struct {
	*webdriver.Browser
	t *testing.T
}

func newBrowser(t *testing.T, dark bool) *browser {
	t.Helper()
	var args []string
	if dark {
		args = append(args, "--force-dark-mode")
	}
	return &browser{webdriver.New(t, args...), t}
}

// open loads a page in a window of this size, without scroll bars.
func (b *browser) open(url string, width, height int) {
	b.t.Helper()
	b.Resize(width, height)
	b.Do("POST", "/goog/cdp/execute", map[string]any{"cmd": "Emulation.setScrollbarsHidden", "params": map[string]any{"hidden": true}})
	b.Open(url)
}

// Keys, as WebDriver encodes them.
const tab, enter, escape = "\ue004", "\ue007", "\ue00c"

// press presses and releases a key.
func (b *browser) press(key string) {
	b.t.Helper()
	strokes := []object{{"type": "keyDown", "value": key}, {"type": "keyUp", "value": key}}
	b.Do("POST", "/actions", object{"actions": []object{{"type": "key", "id": "keys", "actions": strokes}}})
}

// awaitText waits until the element with a selector shows a text.
func (b *browser) awaitText(selector, want string) {
	b.t.Helper()
	b.Await("return document.querySelector(arguments[0])?.innerText ?? ''", want, selector)
}

// awaitCount waits until n elements match a selector.
func (b *browser) awaitCount(selector string, n int) {
	b.t.Helper()
	b.Await("return `(${document.querySelectorAll(arguments[0]).length})`", fmt.Sprintf("(%d)", n), selector)
}

// picture writes a picture of the page to the directory DROVER_PAGE_OUT, if that is set.
func (b *browser) picture(name string) { b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), name) }

// cpuTime returns the seconds of CPU time that the page has used since the domain Performance was enabled.
func (b *browser) cpuTime() float64 {
	b.t.Helper()
	var out struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	if err := json.Unmarshal(b.Do("POST", "/goog/cdp/execute", map[string]any{"cmd": "Performance.getMetrics", "params": map[string]any{}}), &out); err != nil {
		b.t.Fatal(err)
	}
	for _, m := range out.Metrics {
		if m.Name == "TaskDuration" {
			return m.Value
		}
	}
	b.t.Fatal("the browser does not report TaskDuration")
	return 0
}

// charted returns a site that has recorded a day with a failover, a server that was out of service and a night.
func charted(o Options) *Site {
	now := time.Now()
	start := now.Add(-24 * time.Hour)
	count := 0.0
	values := func(at time.Time) []float64 {
		rate := 900 + 700*math.Sin(at.Sub(start).Hours()*math.Pi/12)
		out := 0.0
		if since := now.Sub(at); since > 20*time.Minute && since < 26*time.Minute {
			out, rate = 1, rate*0.7
		}
		count += rate * trends.Step.Seconds()
		return []float64{count, rate * 6, out, 0.0008 + out/100}
	}
	o.Charts = &Charts{Columns: []trends.Column{{Name: "New connections", Unit: "/s"}, {Name: "Connections", Kind: trends.Gauge}, {Name: "Servers out of service", Kind: trends.Peak}, {Name: "Slowest health check", Unit: "s", Kind: trends.Peak}},
		Rows: func(context.Context) (map[string]trends.Row, error) {
			return map[string]trends.Row{"": {Values: values(time.Now())}}, nil
		}}
	s := New(o)
	s.trends = trends.New(o.Charts.Columns, start)
	for at := start; at.Before(now); at = at.Add(trends.Step) {
		s.trends.Add(at, map[string]trends.Row{"": {Values: values(at)}})
	}
	s.trends.Mark(1, trends.Mark{When: now.Add(-26 * time.Minute), Kind: "role", Text: "group default: active, epoch 7: d2 is unreachable"})
	return s
}

// busy is a recorded state whose services have had steady traffic for twelve days.
func busy(t *testing.T, h http.Handler) http.Handler {
	t.Helper()
	var seconds atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/services" {
			h.ServeHTTP(w, r)
			return
		}
		rec := httptest.NewRecorder()
		h.ServeHTTP(rec, r)
		var list map[string]any
		if err := json.Unmarshal(rec.Body.Bytes(), &list); err != nil {
			t.Error(err)
		}
		when, err := time.Parse(time.RFC3339, fmt.Sprint(list["when"]))
		if err != nil {
			t.Error(err)
		}
		now := float64(seconds.Add(1))
		for i, s := range list["services"].([]any) {
			s := s.(map[string]any)
			var connections, active, inactive float64
			servers := s["servers"].([]any)
			for j, d := range servers {
				d := d.(map[string]any)
				rate := []float64{172, 23, 86}[i] * (1 + 0.07*float64(j))
				n := math.Round(rate*now + rate*math.Sin(now*(1.1+float64(j)/3))/2) // about rate per second
				connections += n
				d["since"], d["traffic"] = when.Add(-12*24*time.Hour), map[string]float64{"connections": n, "in_bytes": n * 900, "out_bytes": 0}
				counts := map[string]float64{"active": math.Round(rate), "inactive": math.Round(rate * 5)}
				d["counts"] = counts
				active, inactive = active+counts["active"], inactive+counts["inactive"]
				down := 0
				if j == 2 { // as in the charts
					down, d["since"] = 1, when.Add(-20*time.Minute)
				}
				d["last_check"] = map[string]any{"type": "http", "when": when, "took_seconds": 0.0006 + 0.0011*float64(j), "times_down": down}
			}
			s["traffic"] = map[string]float64{"connections": connections, "in_bytes": connections * 900, "out_bytes": 0}
			s["counts"] = map[string]float64{"active": active, "inactive": inactive}
		}
		json.NewEncoder(w).Encode(list)
	})
}

//test:page-test
func TestPageInABrowser(t *testing.T) {
	axe := ""
	if path := os.Getenv("DROVER_AXE"); path != "" {
		b := filetest.Read(t, path)
		axe = b
	}
	for _, dark := range []bool{false, true} {
		b := newBrowser(t, dark)
		for _, x := range []struct{ state, verdict, main string }{
			{"calm", "Healthy: 2 of 2 VIPs served, 3 of 3 services in", "d1 holds 10.0.0.100, 10.0.0.101"},
			{"takeover", "Critical: 2 VIPs not served", "its lease has not expired yet"},
			{"down", "Critical: 3 services out", "d2 holds 10.0.0.100, 10.0.0.101"},
			{"down", "Critical: 3 services out", "outage/service/web+2 service web serves no clients"},
			{"pool-down", "Critical: 1 pool out", "static 0 of 1 up"},
			{"empty", "nothing is configured", "No services are defined yet."},
			{"alone", "Healthy: ", "10.0.0.1\t● established"},
			{"routers", "Degraded: ", "d1 decides for all directors, which all serve"},
			{"distributor", "2 warnings", "connection refused"},
		} {
			s := Options{Kind: "director", Version: "test", Source: recorded(t, x.state), Parts: directorParts}
			if x.state == "distributor" {
				s.Kind, s.Parts = x.state, []Part{directorParts[0], {Name: "recent", Path: "/v1/recent"}}
			}
			a := nettest.Free(t)
			site := New(s)
			if x.state == "calm" {
				s.Source = busy(t, s.Source)
				site = charted(s)
			}
			run(t, site, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
			for _, width := range []int{1280, 390} {
				name := fmt.Sprintf("%s-%d-dark=%v", x.state, width, dark)
				b.open("http://"+a.String(), width, 900)
				b.Await("return document.getElementById('verdict').innerText", x.verdict)
				b.Await("return document.getElementById('main').innerText", x.main)
				if got := b.Run("return document.documentElement.scrollWidth - document.documentElement.clientWidth"); got != "0" {
					t.Errorf("%s: the page is %s pixels too wide", name, got)
				}
				const clipped = "return [...document.querySelectorAll('.pool .scroll')].filter((e) => e.scrollWidth > e.clientWidth).length"
				if got := b.Run(clipped); got != "0" {
					t.Errorf("%s: the tables of %s pools are cut off", name, got)
				}
				if site.trends != nil {
					b.Await("return document.querySelector('.chart').getAttribute('aria-label')", "New connections: now ")
					if os.Getenv("DROVER_PAGE_OUT") != "" {
						time.Sleep(40 * time.Second) // the curves of the services begin when the page is opened
					}
				}
				b.picture(name)
				if axe == "" {
					continue
				}
				b.Run(axe + "; axe.run().then((r) => { window.found = r.violations.map((v) => `${v.id}: ${v.nodes[0].html}`).join('\\n') || 'nothing' })")
				b.Await("return window.found ? 'done' : ''", "done")
				if got := b.Run("return window.found"); got != "nothing" {
					t.Errorf("%s: axe has found\n%s", name, got)
				}
			}
			if got := b.Console(); got != "" {
				t.Errorf("%s: the console has\n%s", x.state, got)
			}
		}
	}
}

// many is a recorded state with 50 services of 10 real servers each, one of which is out. All get connections.
func many(t *testing.T, h http.Handler) http.Handler {
	t.Helper()
	var requests atomic.Int64
	traffic := func(share int64) map[string]int64 {
		n := requests.Load() * share
		return map[string]int64{"connections": n * 20, "in_bytes": n * 20_000, "out_bytes": n * 400_000}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/verdict" {
			fmt.Fprint(w, `{"state": "degraded", "summary": "1 real server out", "problems": [
				{"severity": "degraded", "text": "real server node4 of shop30 is down", "service": "shop30", "server": "node4"}]}`)
			return
		}
		if r.URL.Path != "/v1/services" {
			h.ServeHTTP(w, r)
			return
		}
		rec := httptest.NewRecorder()
		h.ServeHTTP(rec, r)
		var list map[string]any
		if err := json.Unmarshal(rec.Body.Bytes(), &list); err != nil {
			t.Error(err)
		}
		requests.Add(1)
		first := list["services"].([]any)[0].(map[string]any)
		var services []any
		for i := range 50 {
			s := maps.Clone(first)
			s["name"], s["service"] = fmt.Sprintf("shop%02d", i), fmt.Sprintf("TCP 10.0.1.%d:443", i+1)
			s["traffic"] = traffic(10)
			var servers []any
			for j := range 10 {
				d := maps.Clone(first["servers"].([]any)[0].(map[string]any))
				d["name"], d["server"] = fmt.Sprintf("node%d", j), fmt.Sprintf("10.0.2.%d:443", j+1)
				d["traffic"] = traffic(1)
				if i == 30 && j == 4 {
					d["state"], d["reasons"] = "out", []any{map[string]string{"source": "check", "text": "is down: connection refused"}}
					d["condition"] = "failed"
				}
				servers = append(servers, d)
			}
			s["servers"] = servers
			services = append(services, s)
		}
		list["services"] = services
		json.NewEncoder(w).Encode(list)
	})
}

// With 500 real servers only the service with a problem is expanded, and on a phone an operator sees the reason and the buttons.
//
//test:page-test
func TestManyServers(t *testing.T) {
	s := New(Options{Kind: "director", Source: many(t, recorded(t, "calm")), Parts: directorParts, Change: func(context.Context, string, json.RawMessage) (any, error) { return "", nil }})
	a := nettest.Free(t)
	run(t, s, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	b := newBrowser(t, false)
	link, err := s.LoginLink("otto")
	if err != nil {
		t.Fatal(err)
	}
	b.open(link, 390, 844)
	const drain = `document.querySelector('button[aria-label="Drain node4 of shop30"]')`
	b.Await("return String(!!"+drain+")", "true")
	if got := b.Run("return document.querySelectorAll('details[open]').length"); got != "1" {
		t.Errorf("%s services are expanded, want the one with a problem", got)
	}
	b.Run(drain + ".scrollIntoView({block: 'center'})")
	if got := b.Run("const r = " + drain + ".getBoundingClientRect(); return String(r.right <= 390 && r.left >= 0)"); got != "true" {
		t.Error("the button is outside of a phone's screen")
	}
	if got := b.Run("return [...document.querySelectorAll('main *')].filter((e) => e.getBoundingClientRect().right > 391 && !e.closest('.scroll')).map((e) => e.outerHTML.slice(0, 200)).join('\\n')"); got != "" {
		t.Errorf("outside of a phone's screen:\n%s", got)
	}
	b.picture("many-390")
	b.open("http://"+a.String(), 1280, 900)
	b.Await("return document.querySelector('details .name')?.innerText ?? ''", "shop30")
	b.Run("const s = document.getElementById('sort'); s.value = 'name'; s.dispatchEvent(new Event('input', {bubbles: true}))")
	b.Await("return document.querySelector('details .name')?.innerText ?? ''", "shop00")
	b.picture("many-1280")
	b.Click("details[open] button[data-sort=connections]")
	b.Await("return document.querySelector('th[aria-sort=descending]')?.innerText + document.getElementById('sort').value", "Active + inactive")
	const seconds = 30
	b.Do("POST", "/goog/cdp/execute", map[string]any{"cmd": "Performance.enable", "params": map[string]any{"timeDomain": "threadTicks"}})
	before := b.cpuTime()
	time.Sleep(seconds * time.Second)
	t.Logf("with 500 real servers the page uses %.1f %% of a CPU", (b.cpuTime()-before)/seconds*100)
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}

// The link of "drover page" grants operator permissions to the browser that opens it, on a page without TLS, for this tab.
//
//test:page-test
func TestOperatorByLink(t *testing.T) {
	asked := make(chan string, 10)
	s := New(Options{Kind: "director", Source: recorded(t, "calm"), Parts: directorParts, Change: func(_ context.Context, who string, _ json.RawMessage) (any, error) {
		asked <- who
		return map[string]any{"title": "Drain web2?", "do": "Drain web2", "says": []string{"web: web2 gets no new connections."}, "version": "1.2"}, nil
	}})
	a := nettest.Free(t)
	run(t, s, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	b := newBrowser(t, false)
	b.open("http://"+a.String(), 1200, 900)
	b.Await("return document.getElementById('main').innerText", "drover page")
	link, err := s.LoginLink("otto@director1")
	if err != nil {
		t.Fatal(err)
	}
	b.open(link, 1200, 900) // in the same tab: the browser does not load the page again
	const drain = `document.querySelector('button[aria-label="Drain web2 of web"]')`
	b.Await("return String(!!"+drain+")", "true")
	if got := b.Run("return location.href"); strings.Contains(got, "login") {
		t.Errorf("the address still has the secret: %s", got)
	}
	b.Run(drain + ".click()")
	b.Await("return document.getElementById('ask').innerText", "web2 gets no new connections")
	if got := <-asked; !strings.HasPrefix(got, "otto@director1@127.0.0.1") {
		t.Errorf("the change is by %s", got)
	}
	b.Run("sessionStorage.clear()")
	b.open("about:blank", 1200, 900)
	b.open(link, 1200, 900)
	b.Await("return document.getElementById('ask').innerText", "This link was already used")
}

// An operator drains a real server with the keyboard, after the page has explained the effect.
//
//test:page-test
func TestOperatorAtThePage(t *testing.T) {
	dir, a := t.TempDir(), nettest.Free(t)
	certificate(t, dir, "page", nil)
	users := filepath.Join(dir, "users")
	filetest.Write(t, users, "operator otto 0123456789abcdef-o\n")
	asked := make(chan string, 10)
	s := New(Options{Kind: "director", Source: recorded(t, "calm"), Parts: directorParts, Change: func(_ context.Context, who string, request json.RawMessage) (any, error) {
		var x struct{ Try bool }
		if err := json.Unmarshal(request, &x); err != nil {
			return nil, err
		}
		asked <- who + " " + string(request)
		if x.Try {
			return map[string]any{"title": "Drain web2?", "do": "Drain web2", "says": []string{"web: web2 gets no new connections."}, "plan": "-e -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 0", "version": "1.2"}, nil
		}
		return map[string]any{"says": []string{"Version 1.3 is in force."}}, nil
	}})
	run(t, s, httpconf.Options{Written: true, TLS: &httpconf.TLS{Listen: []netip.AddrPort{a}, Cert: filepath.Join(dir, "page.pem"), Key: filepath.Join(dir, "page.key"), Users: users}})
	b := newBrowser(t, false)
	b.open("https://otto:0123456789abcdef-o@"+a.String(), 1200, 900) // as if typed where the browser asks
	b.open("https://"+a.String(), 1200, 900)
	const drain = `document.querySelector('button[aria-label="Drain web2 of web"]')`
	b.Await("return String(!!"+drain+")", "true")

	// The page is brought up to date every second, and focus stays where it is.
	b.Run(drain + ".focus(); window.first = document.querySelector('#head .num').innerText")
	b.Await("return String(document.querySelector('#head .num').innerText !== window.first)", "true")
	b.press(enter)
	b.Await("return document.getElementById('ask').innerText", "web2 gets no new connections")
	b.picture("ask")
	if got := <-asked; !strings.Contains(got, `"try":true`) || !strings.HasPrefix(got, "otto@127.0.0.1 ") {
		t.Errorf("asked %s", got)
	}
	if got := b.Run("return document.activeElement.innerText"); got != "Cancel" {
		t.Errorf("the focus is at %q, and not where nothing happens", got)
	}
	if len(asked) > 0 {
		t.Errorf("before a confirmation it has asked %s", <-asked)
	}
	b.press(tab)
	b.press(enter)
	b.Await("return document.getElementById('ask').innerText", "Version 1.3 is in force.")
	if got := <-asked; strings.Contains(got, `"try"`) || !strings.Contains(got, `"server":"web2"`) || !strings.Contains(got, `"if_version":"1.2"`) {
		t.Errorf("asked %s", got)
	}
	b.press(enter)
	b.Await("return String(document.getElementById('ask').open)", "false")
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}
