package incident

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

// Each finding is written as its key, followed by its delay, and by "consequence" if it is neither an outage nor a cause.
func TestFindings(t *testing.T) {
	vacant := func(s *site) { s.active = "" }
	expired := func(d problem.Details) problem.Problem { return problem.CertificateExpired.New(d) }
	for name, c := range map[string]struct {
		change   func(s *site)
		problems []problem.Problem
		want     []string
	}{
		"notices and handovers": {nil, with(nil, problem.Remark.Newf("x"), problem.Handover.Newf("x")), nil},
		"a server of two services": {nil, with(nil, down("web1"), problem.ServerDown.New(problem.Details{Service: "mail", Server: "web1"})),
			[]string{"host/d1", "host/d1"}},
		"causes are first":         {nil, with(nil, shortage, certificate), []string{"certificate/a.pem", "service/web 15s consequence"}},
		"a server that still runs": {nil, with(nil, problem.RepliesLost.New(problem.Details{Server: "web1"})), []string{"replies_lost"}},
		"no node is named":         {nil, with(nil, problem.Routing.Newf("x")), []string{"routing 15s"}},
		"a cause in a service":     {nil, with(nil, ofService(problem.CheckUnproven, "web")), []string{"check_unproven"}},
		"a pool": {nil, with(nil, problem.NoRedundancy.New(problem.Details{Pool: "shop"})),
			[]string{"pool/shop 15s consequence"}},
		"no service is named":       {nil, with(nil, problem.ServersUnreachable.Newf("x")), []string{"servers_unreachable consequence"}},
		"one group has no director": {nil, with(nil, problem.NoActive.Newf("x")), []string{"no_active 15s consequence"}},
		"no group has one": {vacant, with(nil, problem.NoActive.Newf("x"), problem.WithoutMajority.Newf("x")),
			[]string{"vip_not_served 15s consequence", "without_majority consequence"}},
		"a voter and an agent are stopped": {func(s *site) { s.left = []string{"web3", "mx1"} }, with(nil, noSpareVote), []string{"host/web3"}},
		"outages, the widest first": {nil, with(nil, problem.TableUnreachable.Newf("x"), clientsFail("db", false),
			problem.PoolDown.New(problem.Details{Pool: "shop", AllClients: true}), outage, vipDown(webVIP)),
			[]string{"outage/vip/10.0.0.100", "outage/pool/shop", "outage/service/web", "partial-outage/service/db",
				"partial-outage/table_unreachable"}},
		"certificates": {nil, with(nil, expired(problem.Details{Subject: "a.pem"}), expired(problem.Details{VIP: webVIP})),
			[]string{"partial-outage/vip/10.0.0.100", "partial-outage/certificate/a.pem"}},
	} {
		s := newSite(t)
		if c.change != nil {
			c.change(s)
		}
		var got []string
		v := s.inventory(c.problems...)
		for _, f := range v.findings(v.hosts) {
			text := f.key
			if f.delay > 0 {
				text += fmt.Sprint(" ", f.delay)
			}
			if f.subject == "" && !f.isOutage() {
				text += " consequence"
			}
			if f.isOutage() || f.Severity != problem.Critical { // an outage also has a lesser finding
				got = append(got, text)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOutageHasAllOfItsProblems(t *testing.T) {
	if f := outagesOf(with(nil, clientsFail("web", true), outage))[0]; !f.has(problem.ServiceDown) || f.has(problem.VIPDown) {
		t.Errorf("got %+v", f)
	}
}

func TestAmbiguousAddressNamesNoHost(t *testing.T) {
	h := hostsOf(&api.Cluster{Members: []api.Member{
		{Name: "a", Role: "realserver", Address: "10.0.0.1:1"}, {Name: "b", Role: "realserver", Address: "10.0.0.1:2"},
	}})
	if got := h.key("listed", netip.MustParseAddr("10.0.0.1")); got != "host/listed" {
		t.Errorf("got %s", got)
	}
}

func TestRepeatedProblemIsOneFinding(t *testing.T) {
	p := problem.NoRedundancy.New(problem.Details{Service: "web", Subject: problem.ByReboot})
	if got := (&Site{Problems: []problem.Problem{p, p}}).findings(new(hosts)); len(got) != 1 {
		t.Errorf("got %d findings", len(got))
	}
}
