package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

const sampleVIP = "192.0.2.10"

// outageEntry returns the entry of a critical problem that is present since a second.
func outageEntry(kind *problem.Kind, p problem.Problem, second int64) *entry {
	p.Code, p.Severity = kind.Code, problem.Critical
	return &entry{finding: outagesOf([]problem.Problem{p})[0], present: true, first: time.Unix(second, 0)}
}

func TestKeysOfLosses(t *testing.T) {
	for want, e := range map[string]*entry{
		"outage/port/" + sampleVIP:           outageEntry(problem.NoListeners, problem.Problem{VIP: sampleVIP}, 0),
		"outage/" + problem.NoListeners.Code: outageEntry(problem.NoListeners, problem.Problem{}, 0),
	} {
		if e.key != want {
			t.Errorf("got %s, want %s", e.key, want)
		}
	}
}

func TestWiderLosses(t *testing.T) {
	failing := func(ports ...uint16) *finding {
		f := &outageEntry(problem.ClientsFailing, problem.Problem{VIP: sampleVIP, Port: ports[0]}, 0).finding
		for _, port := range ports[1:] {
			f.others = append(f.others, problem.Problem{Port: port})
		}
		return f
	}
	for name, tc := range map[string]struct {
		finding *finding
		want    string
	}{
		"lesser problem": {new(finding), "[]"},
		"new clients":    {&outageEntry(problem.ClientsRefused, problem.Problem{Service: "web"}, 0).finding, "[{service/web true}]"},
		"one port":       {failing(80, 80), "[{vip/192.0.2.10 true} {new-clients/ true} {port/192.0.2.10:80 true}]"},
		"two ports":      {failing(80, 443), "[{vip/192.0.2.10 true} {new-clients/ true}]"},
		"no port":        {failing(0), "[{vip/192.0.2.10 true} {new-clients/ true}]"},
	} {
		if got := fmt.Sprint(tc.finding.wider()); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestLossOfAVIPPrecedesThatOfItsPort(t *testing.T) {
	port := outageEntry(problem.PortDown, problem.Problem{VIP: sampleVIP, Port: 80, WholePort: true}, 0)
	vip := outageEntry(problem.VIPDown, problem.Problem{VIP: sampleVIP}, 0)
	if got := outagesOf([]problem.Problem{port.Problem, vip.Problem}); got[0].key != vip.key {
		t.Errorf("%s is first", got[0].key)
	}
}

func TestOutagesThatIncludeOthers(t *testing.T) {
	const later = 3600
	port := func(vip string, number uint16, total bool, second int64) *entry {
		return outageEntry(problem.PortDown, problem.Problem{VIP: vip, Port: number, WholePort: true, Total: total}, second)
	}
	partial := func(second int64) *entry {
		return outageEntry(problem.ClientsFailing, problem.Problem{VIP: sampleVIP, Service: "web"}, second)
	}
	all, one := port(sampleVIP, 80, true, 0), port(sampleVIP, 80, false, 0)
	unknown := outageEntry(problem.NoListeners, problem.Problem{VIP: sampleVIP}, 0)
	vip := outageEntry(problem.VIPDown, problem.Problem{VIP: sampleVIP}, 0)
	for name, tc := range map[string]struct {
		reported, other *entry
		want            bool
	}{
		"the same loss":                        {vip, vip, false},
		"all ports, and another one":           {all, port(sampleVIP, 443, true, 0), true},
		"all ports, and another one later":     {all, port(sampleVIP, 443, true, later), false},
		"all ports, and some clients":          {all, partial(0), true},
		"all ports, and the whole VIP":         {all, vip, false},
		"all ports, and a port of another VIP": {all, port("192.0.2.20", 80, true, 0), false},
		"one port, and another one":            {one, port(sampleVIP, 443, false, 0), false},
		"no listeners, and a port":             {unknown, one, true},
		"no listeners, and a port later":       {unknown, port(sampleVIP, 80, false, later), false},
		"no listeners, and some clients later": {unknown, partial(later), true},
	} {
		if got := tc.reported.includesOutage(tc.other); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
