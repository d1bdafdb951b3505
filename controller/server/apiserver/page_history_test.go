//go:build soak

package apiserver_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/testutil/webdriver"
)

// A button in the history undoes or restores the change of its own row. The rows of drains have none.
//
//test:page-test
func TestButtonsOfTheHistory(t *testing.T) {
	const first = `vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]}
`
	d, ask, stop := apiserver.Running(t, t.TempDir(), `director: {interface: eth0, socket: ""}`+"\n"+first)
	defer stop()
	change := func(method, path string, in any) {
		t.Helper()
		if status := ask(method, path, in, new(any)); status != http.StatusOK {
			t.Fatalf("%s %s: %d", method, path, status)
		}
	}
	site, at := page.New(d, http.NotFoundHandler(), slog.New(slog.DiscardHandler)), nettest.Free(t)
	defer runtest.Start(t, func(ctx context.Context) {
		site.Run(ctx, httpconf.Options{Written: true, Listen: []netip.AddrPort{at}})
	})()
	b, link := webdriver.New(t), ""
	polltest.Until(t, "the page runs", func() bool {
		link, _ = site.LoginLink("otto")
		return link != ""
	})
	b.Resize(1280, 1400)
	b.Open(link)
	b.Await("return document.querySelector('[data-key=history]').innerText", "Changes")
	change("PUT", "/v1/spec", admin.Change{What: "add the shop",
		Content: first + "  - {name: shop, address: 192.0.2.10, port: 81, real_servers: [10.0.0.21]}\n"})
	confirm := func(button, effect string) {
		t.Helper()
		b.Click(fmt.Sprintf("button[aria-label^=%q]", button))
		b.Await("return document.getElementById('ask').innerText", effect)
		b.Click("button.do")
		b.Await("return document.getElementById('ask').innerText", "Done")
		b.Click("#ask button")
	}
	confirm("Drain 10.0.0.11 of web", "10.0.0.11 gets no new connections")
	confirm("Drain 10.0.0.12 of web", "10.0.0.12 gets no new connections")
	confirm("Undrain 10.0.0.11 of web", "10.0.0.11 gets new connections again")
	const buttons = "return `(${[...document.querySelectorAll('[data-key=history] li')].map((e) => e.lastChild.innerText)})`"
	b.Await(buttons, "(,,,Undo…,Restore…)")
	b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), "history")

	confirm("Undo", "add the shop")
	var doc api.Document
	if ask("GET", "/v1/spec", nil, &doc); strings.Contains(doc.Content, "shop") || strings.Count(doc.Content, "drain") != 1 {
		t.Errorf("want the first specification with the drain of 10.0.0.12, got\n%s", doc.Content)
	}
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}
