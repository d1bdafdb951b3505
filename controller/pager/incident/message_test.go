package incident

import (
	"testing"

	"github.com/drover-lb/drover/internal/problem"
)

func TestFixesOfAMessage(t *testing.T) {
	fix := func(text string) problem.Problem { return problem.Host.New(problem.Details{Fix: text}) }
	for want, list := range map[string][]problem.Problem{
		"a; b":                  {fix(""), fix("a"), fix("a"), fix("b"), fix("c")},
		"renew the certificate": {certificate},
		"open port 80":          {problem.OrderFailed.New(problem.Details{Fix: "open port 80"})},
	} {
		if got := fixes(list); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMessageNamesAnOnlyServer(t *testing.T) {
	s := newSite(t)
	one, two := s.entryOf(down("web1"), 0), s.entryOf(down("web2"), 0)
	for want, members := range map[string][]*entry{"web1": {one}, "": {one, two}} {
		var in incident
		describe(&in, members, nil)
		if in.Server != want {
			t.Errorf("got %q, want %q", in.Server, want)
		}
	}
}
