package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/gossip/outcome"
)

func TestOutcomesByFormerRoute(t *testing.T) {
	const file = `distributor: {threads: 1}
listeners: [{name: front, address: 127.0.0.1, port: PORT}]
routes: [{name: a, path: /a, answer: 200}, {name: b, path: /b, answer: 200}, {name: c, path: /c, answer: 200}]`
	p, at := serve(t, file)
	requestAll := func() {
		for _, path := range []string{"/a", "/b", "/c", "/scanner"} {
			r, err := http.Get("http://" + at + path)
			if err != nil {
				t.Fatal(err)
			}
			_ = r.Body.Close()
		}
		counted := make(chan struct{})
		p.workers[0].Do(func() { close(counted) })
		<-counted
	}
	requestAll()
	p.Outcomes(&outcome.Query{Baseline: 1, Start: true})
	_, port, _ := strings.Cut(at, ":")
	next := strings.NewReplacer("PORT", port, "name: ", "name: new-", "/b", "/typo", "/c, answer: 200", "/c, answer: 500").Replace(file)
	if err := p.Reload(parse(t, next)); err != nil {
		t.Fatal(err)
	}
	requestAll()
	readings, _ := p.Outcomes(&outcome.Query{Baseline: 1})
	got := ""
	for _, r := range readings {
		got += fmt.Sprintln(r.Subject, r.Served, r.Failed, r.Moved)
	}
	if want := "listener front 1 [1 2 0] 0\nroute a 2 [0 0 0] 1\nroute b 1 [0 0 1] 0\nroute c 1 [1 0 0] 1\n"; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	if _, ok := p.Outcomes(&outcome.Query{Baseline: 2}); ok {
		t.Error("an unknown baseline has counts")
	}
}
