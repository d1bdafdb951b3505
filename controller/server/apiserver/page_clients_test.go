//go:build soak

package apiserver_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/testutil/webdriver"
)

// An operator finds a client, bans it, and lifts bans. A viewer sees only networks and no buttons, also after the operator's logout.
//
//test:page-test
func TestPanelOfClients(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "ip_vs_conn"), `Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData
TCP CB007107 B878 C000020A 0050 0A00000B 0050 ESTABLISHED     897
TCP CB007107 B879 C000020A 0050 0A00000B 0050 SYN_RECV         57
`)
	d, ask, stop := apiserver.Running(t, dir, `director: {interface: eth0, socket: ""}
vips: [192.0.2.10]
services: [{name: web, address: 192.0.2.10, port: 80, real_servers: [{name: web1, address: 10.0.0.11}]}]
`)
	defer stop()
	polltest.Until(t, "the director is ready", func() bool { return d.View.Ready(t.Context()) == nil })
	ask("POST", "/v1/bans", api.BanRequest{Prefixes: []string{"198.51.100.9"}, Service: "web", Reason: "<b>ticket 7"}, new(any))
	ask("POST", "/v1/bans", api.BanRequest{Prefixes: []string{"198.18.0.0/24", "198.18.2.0/24"}, List: "drop"}, new(any))
	site, at := page.New(d, http.NotFoundHandler(), slog.New(slog.DiscardHandler)), nettest.Free(t)
	defer runtest.Start(t, func(ctx context.Context) {
		site.Run(ctx, httpconf.Options{Written: true, Listen: []netip.AddrPort{at}})
	})()
	b := webdriver.New(t)
	const backspace = "\ue003" // as WebDriver encodes it
	const panel = "return document.querySelector('[data-key=clients]').innerText"
	logIn := func() {
		link := ""
		polltest.Until(t, "the page runs", func() bool {
			link, _ = site.LoginLink("otto")
			return link != ""
		})
		b.Open(link)
		b.Await("return document.querySelector('footer').innerText", "may change things")
	}
	click := func(selector string) {
		t.Helper()
		b.Await("document.querySelector(arguments[0]).scrollIntoView({block: 'center'}); return 'found'", "found", selector)
		b.Click(selector)
	}
	confirm := func(button, effect, result string) {
		t.Helper()
		click(fmt.Sprintf("button[aria-label=%q]", button))
		b.Await("return document.getElementById('ask').innerText", effect)
		b.Click("button.do")
		b.Await("return document.getElementById('ask').innerText", result)
		b.Click("#ask button")
	}
	fits := func(picture string) {
		t.Helper()
		b.Run("document.getElementById('t-clients').scrollIntoView()")
		b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), picture)
		if got := b.Run("return document.documentElement.scrollWidth - document.documentElement.clientWidth"); got != "0" {
			const wide = `return [...document.querySelectorAll('main > *')]
				.filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.dataset.key)`
			t.Errorf("%s: the page is %s pixels too wide, in %s", picture, got, b.Run(wide))
		}
	}
	hidesClients := func(when string) {
		t.Helper()
		shown := b.Run("return document.body.innerText")
		for _, text := range []string{"203.0.113.7", "198.51.100.9", "ticket 7", "Ban…", "Unban…"} {
			if strings.Contains(shown, text) {
				t.Errorf("%s, a viewer sees %q", when, text)
			}
		}
	}

	b.Resize(390, 900)
	logIn()
	click("[data-clients]")
	b.Await(panel, "web\t203.0.113.7/32\t2\t100 %\t50 %")
	b.Await(panel, "198.51.100.9/32\tweb\tnever")
	b.Await(panel, "<b>ticket 7")
	confirm("Ban 203.0.113.7/32", "to every VIP for an hour", "203.0.113.7/32 is banned")
	b.Await(panel, "Bans: 3")
	fits("clients")
	var bans []api.Ban
	if ask("GET", "/v1/bans", nil, &bans); bans[0].Until.Sub(bans[0].Since) != time.Hour || !strings.HasPrefix(bans[0].By, "otto") {
		t.Errorf("got the ban %+v", bans[0])
	}
	b.Type("#find", "203.0.113.7")
	click("[data-clients='203.0.113.7']")
	b.Await(panel, "on real server web1")
	b.Await(panel, "203.0.113.7 is banned at all VIPs by otto")
	fits("client")
	b.Type("#find", strings.Repeat(backspace, len("203.0.113.7"))) // the page quotes a search without results

	b.Click("#logout")
	b.Await("return document.querySelector('footer').innerText", "read-only")
	hidesClients("after the logout")
	click("[data-clients]")
	b.Await(panel, "web\t203.0.113.0/24\t2")
	b.Await(panel, "198.51.100.0/24\tweb")
	hidesClients("on request")

	b.Resize(1280, 900)
	logIn()
	click("[data-clients]")
	confirm("Unban 198.51.100.9/32 of web", "all bans within 198.51.100.9/32 at service web", "Done")
	b.Await(panel, "Bans: 2")
	fits("bans")
	confirm("Unban drop", "the list drop", "Done")
	b.Await(panel, "Bans: 1")
	confirm("Unban 203.0.113.7/32", "all bans within 203.0.113.7/32", "Done")
	b.Await(panel, "Bans: 0")
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}
