package verdict

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

// serverIn returns a real server from a pool's initial and a state: + serves, 0 has no share, b is an unused backup and B a used one,
// - has failed, and d is drained.
func serverIn(word string) api.Server {
	d := api.Server{Name: word, Pool: word[:1], State: admin.Drained, Health: "up", Backup: strings.ContainsAny(word[1:], "bB")}
	switch word[1] {
	case '+', 'B':
		d.State = admin.In
	case '0':
		d.Drain, d.Reasons = new(api.Drain), []api.Reason{{Source: "specification", Code: api.ReasonReserve}}
	case 'b':
		d.Reasons = []api.Reason{{Source: "specification", Code: api.ReasonReserve}}
	case '-':
		d.State, d.Health = api.Out, "down"
	case 'd':
		d.Drain = new(api.Drain)
	}
	return d
}

func codesOf(r *report) string {
	var codes []string
	for _, p := range r.problems {
		codes = append(codes, p.Code)
	}
	return strings.Join(codes, " ")
}

func TestRedundancyWithSharesAndBackups(t *testing.T) {
	for _, tc := range []struct {
		servers    string
		x, minimum int // the share of pool x; y has the rest
		want       string
	}{
		{"x+ y0 y0", 100, 1, ""},
		{"x+ xb", 100, 1, ""},
		{"x+ xb", 100, 2, "no_redundancy"},
		{"x+ x+ y+", 95, 2, ""},
		{"x+ xd y+ y+", 95, 2, "no_redundancy"},
		{"x+ y+ y+", 50, 2, ""},
		{"y+ y+", 95, 1, "no_redundancy"},
		{"xd xB", 100, 0, "backup_in_use"},
		{"x- xB", 100, 0, "server_down backup_in_use"},
	} {
		svc := api.Service{Name: "web", State: admin.In, MinServers: tc.minimum,
			Shares: []api.Share{{Pool: "x", Configured: tc.x}, {Pool: "y", Configured: 100 - tc.x}}}
		for word := range strings.FieldsSeq(tc.servers) {
			svc.Servers = append(svc.Servers, serverIn(word))
		}
		if strings.Contains(tc.servers, "B") {
			svc.Reasons = []api.Reason{{Code: api.ReasonBackup}}
		}
		var tally Tally
		tally.Add(&svc)
		if got := codesOf(&tally.report); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestRealServerAsTheDirectorsSeeIt(t *testing.T) {
	for word, want := range map[string]string{"x+": admin.Healthy, "x0": admin.Healthy, "xb": admin.Healthy, "xd": admin.Degraded,
		"x-": admin.Critical} {
		seen := &api.Services{Services: []api.Service{{Name: "web", Servers: []api.Server{serverIn(word)}}}}
		if got := OfRealServer(new(api.RealServer), seen, nil); fmt.Sprint(got.State) != want {
			t.Errorf("%s: %+v, want %s", word, got, want)
		}
	}
}
