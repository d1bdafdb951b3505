package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/problem"
)

const withClients = `vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, checks: tcp, real_servers: [{name: a, address: 10.0.0.1}]}
  - {name: dns, address: 192.0.2.10, port: 53, protocol: udp, checks: dns, real_servers: [{name: a, address: 10.0.0.1}]}
`

// clientCase is a change of withClients, and what the director observes.
type clientCase struct {
	from, to       string
	use            outcome.Use
	server         api.Server // in both services
	served, failed uint64     // handshakes in each sample after the change; one is served before
	unknown        uint64     // further failed handshakes, of clients that were never served
	replies        uint64     // to each UDP flow
	mute           bool
	allowOutage    bool
	want           string
}

func (c *clientCase) rollout(t *testing.T) *Rollout {
	m := new(memory)
	if _, err := m.Submit(t.Context(), "", admin.Change{Content: withClients}, ""); err != nil {
		t.Fatal(err)
	}
	reading := outcome.Reading{Subject: outcome.Subject{Kind: outcome.Handshakes, Address: netip.MustParseAddrPort("192.0.2.10:80")}}
	report := func(_ context.Context, _ string, b []byte) ([]byte, error) {
		var q outcome.Query
		if err := json.Unmarshal(b, &q); err != nil || c.mute {
			return nil, errors.New("unknown request")
		}
		if m.text() == withClients {
			reading.Served++
			reading.Begun++
		} else {
			reading.Begun += c.served + c.failed + c.unknown
			reading.Served += c.served
			reading.Failed[outcome.Error] += c.failed
		}
		return json.Marshal(outcome.Report{Uses: slices.Repeat([]outcome.Use{c.use}, len(q.Scopes)), Readings: []outcome.Reading{reading}})
	}
	n, _ := gossiptest.JoinWith(t, new(clustertest.Network), "d1", cluster.Director, func(n *cluster.Node) {
		n.HandleRequest(gossip.KindClients, report)
	})
	o := options(n, m, func() []problem.Problem { return nil })
	o.Services = func(context.Context) (*api.Services, error) {
		c.server.Traffic.Connections++
		c.server.Traffic.OutPackets += c.replies
		servers := []api.Server{c.server}
		servers[0].Name = "a"
		if m.text() == withClients {
			servers[0].LastCheck = nil
		}
		return &api.Services{Services: []api.Service{{Name: "web", Service: "TCP 192.0.2.10:80", Counts: api.Counts{Inactive: 1},
			Servers: servers}, {Name: "dns", Service: "UDP 192.0.2.10:53", Servers: servers}}}, nil
	}
	return New(o)
}

func TestClientsBeforeAndAfter(t *testing.T) {
	idle, nat := api.Server{Counts: api.Counts{Active: 2}}, "udp, forwarding: masquerade"
	drained := api.Server{Counts: idle.Counts, Drain: &api.Drain{State: "drained"}}
	const checked, unchecked = "checks: dns, real_servers: [{name: a, address: 10.0.0.1", "real_servers: [{name: a, address: 10.0.0."
	failing := api.Server{LastCheck: &healthcheck.LastCheck{Error: "refused"}}
	for name, c := range map[string]clientCase{
		"a used port closes":     {from: "80", to: "88", use: outcome.Used, want: "not made: clients are using TCP 192.0.2.10:80"},
		"it may close":           {from: "80", to: "88", use: outcome.Used, allowOutage: true, failed: 5, want: "^clients are using.*kept"},
		"the rest is verified":   {from: "10.0.0.1", to: "10.0.0.2", server: idle, allowOutage: true, failed: 5, want: "^it would end.*restored"},
		"a slow listing":         {from: "80", to: "88", use: outcome.Unknown, want: "not made: it is unknown whether clients use"},
		"an earlier release":     {from: "80", to: "88", mute: true, want: "not made: it is unknown whether clients use"},
		"an unused port closes":  {from: "53", to: "54", want: "^kept.*not observed:.*removed UDP 192.0.2.10:53"},
		"a second port":          {from: "80", to: "[80, 443]", server: idle, want: "not made: it would end 2 established connections"},
		"without connections":    {from: "80", to: "[80, 443]", served: 1, want: "^kept.*for 10s$"},
		"another server":         {from: "10.0.0.1", to: "10.0.0.2", server: idle, want: "not made: it would end 2 .* drain"},
		"after its drain":        {from: "10.0.0.1", to: "10.0.0.2", server: drained, served: 1, want: "^kept"},
		"a single client fails":  {from: "web", to: "shop", failed: 1, want: "^restored.*clients of TCP 192.0.2.10:80 fail"},
		"clients disappear":      {from: "[192.0.2.10]", to: "[{address: 192.0.2.10, interface: x}]", want: "^restored.*serves no clients"},
		"only new clients fail":  {from: "web", to: "shop", unknown: 1, want: "^restored.*serves no clients"},
		"clients stop":           {from: "web", to: "shop", want: "^kept.*not observed: clients of service shop"},
		"a director is mute":     {from: "web", to: "shop", mute: true, want: "^kept.*not observed:.*director d1.*service shop"},
		"NAT without replies":    {from: "udp", to: nat, want: "^restored.*clients of dns get no reply from a"},
		"a mistyped UDP server":  {from: checked, to: unchecked + "99", want: "^restored.*no host has the address 10.0.0.99"},
		"another UDP server":     {from: checked, to: unchecked + "9", want: "^kept.*not observed: replies of service dns"},
		"NAT with replies":       {from: "udp", to: nat, replies: 1, want: "^kept.*not observed: the changed check of service dns$"},
		"no reply is expected":   {from: "udp, checks: dns", to: nat, want: "^kept.*not observed: replies of service dns"},
		"a check begins to fail": {from: "tcp", to: "http", server: failing, served: 1, want: "^restored.*fails on every real server"},
		"it has not run yet":     {from: "tcp", to: "http", served: 1, want: "^kept.*not observed: the changed check"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := c.rollout(t)
				time.Sleep(time.Second) // the node starts
				ch := admin.Change{Content: strings.Replace(withClients, c.from, c.to, 1), VerifySeconds: 10, AllowOutage: c.allowOutage, DryRun: true}
				_, preview := r.Apply(t.Context(), ch, false)
				ch.DryRun = false
				out, err := r.Apply(t.Context(), ch, false)
				r.watchers.Wait()
				got := fmt.Sprint(err)
				if fmt.Sprint(preview) != got {
					t.Errorf("the dry run returns %v, and the change %v", preview, err)
				}
				for _, v := range r.Verifications() {
					got = strings.Join(out.Outages, "; ") + v.Outcome + ": " + v.Text
				}
				if !regexp.MustCompile(c.want).MatchString(got) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}
