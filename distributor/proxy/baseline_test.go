package proxy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/testutil/polltest"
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
	p.Outcomes(&outcome.Query{Baseline: 3, Start: true}) // another operator
	requestAll()
	readings, _ := p.Outcomes(&outcome.Query{Baseline: 1})
	got := ""
	for _, r := range readings {
		got += fmt.Sprintln(r.Subject, r.Served, r.Failed, r.Moved)
	}
	if want := "listener front 4 [1 0 0] 0\nroute a 2 [0 0 0] 1\nroute b 1 [0 0 1] 0\nroute c 1 [1 0 0] 1\n"; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	if _, ok := p.Outcomes(&outcome.Query{Baseline: 2}); ok {
		t.Error("an unknown baseline has counts")
	}
}

func TestOutcomesOfUnansweredConnection(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1}, listeners: [{address: 127.0.0.1, port: PORT, protocol: tcp}],
pools: [{name: p, real_servers: [%q]}], routes: [{name: a, pool: p}]}`, server.Addr()))
	p.Outcomes(&outcome.Query{Baseline: 1, Start: true})
	down, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(down, "hello")
	_ = down.Close()
	up, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.ReadAll(up)
	_ = up.Close()
	polltest.Until(t, "the missing reply is counted", func() bool {
		r, _ := p.Outcomes(&outcome.Query{Baseline: 1})
		return len(r) == 3 && r[1].Begun == 1 && r[2].Kind == outcome.Replies && r[2].Failed[outcome.Rejected] == 1
	})
}
