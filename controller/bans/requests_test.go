package bans

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/access"
)

func TestLimitsOfABan(t *testing.T) {
	s, longest := &Service{o: Options{Specification: func() *spec.Spec { return new(spec.Spec) }}}, int64(api.MaxBanDuration.Seconds())
	one, split := []string{"203.0.113.1"}, []string{"::1-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"} // 128 prefixes
	for _, tc := range []struct {
		q    api.BanRequest
		want string
	}{
		{api.BanRequest{Prefixes: one, Force: true, Seconds: longest, Reason: strings.Repeat("a", api.MaxBanReason)}, "<nil>"},
		{api.BanRequest{Prefixes: []string{"2001::/16"}}, "<nil>"},
		{api.BanRequest{Prefixes: one, Seconds: longest + 1}, "out of range"},
		{api.BanRequest{Prefixes: one, Reason: strings.Repeat("a", api.MaxBanReason+1)}, "one line"},
		{api.BanRequest{Prefixes: slices.Repeat(split, 2000)}, "request exceeds the limit"},
	} {
		if _, _, err := s.recordOf(as("otto", access.Operator), &tc.q, time.Now()); !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("got %v, want %s", err, tc.want)
		}
	}
}

func TestEventsOfBans(t *testing.T) {
	inSite(t, func(s *site) {
		d := s.start("d1")
		s.ban(d, root, api.BanRequest{Seconds: 60}, "203.0.113.0/24")
		s.ban(d, root, api.BanRequest{}, "203.0.113.0/24")
		s.unban(d, root, api.UnbanRequest{}, "198.18.0.0/24")
		s.expect("after a ban without an end", "[203.0.113.0/24]", d)
		s.unban(d, root, api.UnbanRequest{}, "203.0.113.0/24")
		want := []string{"root has banned 203.0.113.0/24 for 1m0s", "root has banned 203.0.113.0/24",
			"root has lifted the ban of 203.0.113.0/24"}
		if !slices.Equal(s.events, want) {
			t.Errorf("got %q, want %q", s.events, want)
		}
	})
}

func TestBansThatAnUnbanSelects(t *testing.T) {
	jail, client := as("jail", access.Banner), []string{"203.0.113.1"}
	for _, tc := range []struct {
		by   Caller
		q    api.UnbanRequest
		want string // the reasons of the lifted bans, and of those that still apply; or a part of the error
	}{
		{root, api.UnbanRequest{Prefixes: client}, "lifted [all gone other web], remaining [list wide wide-web wide-other]"},
		{root, api.UnbanRequest{Prefixes: client, Service: "web"}, "lifted [web], remaining [all list wide wide-web]"},
		{root, api.UnbanRequest{Prefixes: client, Service: "gone"}, "lifted [gone], remaining [all list wide]"},
		{root, api.UnbanRequest{List: "drop"}, "lifted [list], remaining []"},
		{jail, api.UnbanRequest{Prefixes: client}, "lifted [web], remaining [wide]"},
		{root, api.UnbanRequest{}, "expected either"},
		{root, api.UnbanRequest{Prefixes: client, List: "drop"}, "expected either"},
		{root, api.UnbanRequest{Prefixes: []string{"x"}}, "prefix 1"},
	} {
		inSite(t, func(s *site) {
			d, web := s.start("d1"), s.spec.Services[0].Endpoint()
			one, wide := prefixes("203.0.113.1/32"), prefixes("203.0.113.0/24")
			records := []*record{
				{Reason: "all", Prefixes: one},
				{Reason: "gone", Prefixes: one, Service: "gone", Endpoint: "tcp 192.0.2.10:81"},
				{Reason: "list", Prefixes: one, List: "drop"},
				{Reason: "other", Prefixes: one, Service: "other"},
				{Reason: "web", Prefixes: one, Service: "web", Endpoint: web, User: "jail"},
				{Reason: "wide", Prefixes: wide, User: "jail"},
				{Reason: "wide-web", Prefixes: wide, Service: "web", Endpoint: web},
				{Reason: "wide-other", Prefixes: wide, Service: "other", Endpoint: "tcp 192.0.2.10:82"},
			}
			if err := d.o.Store.change(s.t.Context(), func(*set) (*delta, error) { return numbered(records...), nil }); err != nil {
				s.t.Fatal(err)
			}
			out, err := d.Unban(s.t.Context(), tc.by, &tc.q)
			got := fmt.Sprint(err)
			if err == nil {
				var lifted []string
				for _, r := range records {
					if !slices.Contains(reasons(d.List(root)), r.Reason) {
						lifted = append(lifted, r.Reason)
					}
				}
				got = fmt.Sprintf("lifted %v, remaining %v", lifted, reasons(out.Remaining))
			}
			if !strings.Contains(got, tc.want) {
				s.t.Errorf("%+v by %s: got %s, want %s", tc.q, tc.by.Text, got, tc.want)
			}
		})
	}
}

func reasons(list []api.Ban) (out []string) {
	for i := range list {
		out = append(out, list[i].Reason)
	}
	return out
}

func TestBanLeavesThoseOfOtherClients(t *testing.T) {
	x := newSet()
	x.apply(numbered(&record{Prefixes: prefixes("203.0.113.1/32"), Until: time.Now().Add(time.Hour)}))
	if d, err := planBan(x, &record{Prefixes: prefixes("203.0.113.2/32")}, root, "b"); err != nil || len(d.Drop) != 0 {
		t.Errorf("got %+v, %v", d, err)
	}
}
