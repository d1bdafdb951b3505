package apiserver_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// outline describes the parts of a list that a query affects.
func outline(list *api.Services) string {
	servers, counted := 0, api.ServerCounts{}
	for i := range list.Services {
		servers += len(list.Services[i].Servers)
		if n := list.Services[i].ServerCounts; n != nil {
			counted.All, counted.Serving = counted.All+n.All, counted.Serving+n.Serving
		}
	}
	text := fmt.Sprintf("%d services, %d servers", len(list.Services), servers)
	if counted.All > 0 {
		text += fmt.Sprintf(", %d of %d counted", counted.Serving, counted.All)
	}
	if a := list.Affected; a != nil {
		text += fmt.Sprintf(", %d affected: %s with %d servers", a.Count, a.Services[0].Name, len(a.Services[0].Servers))
	}
	if list.Verdict != nil {
		text += ", verdict"
	}
	return text
}

func TestServiceQuery(t *testing.T) {
	var text strings.Builder
	text.WriteString("director: {interface: eth0, socket: \"\"}\n" + siteText)
	for i := range api.MaxListed {
		fmt.Fprintf(&text, "  - {name: s%d, address: 192.0.2.10, port: %d, real_servers: [10.0.0.31]}\n", i, 1000+i)
	}
	dir := t.TempDir()
	d := apiserver.RunningOn(t, dir, text.String(), kerneltest.New("lo", "eth0"))
	s := serveSite(t, dir, d, http.NotFoundHandler(), slog.New(slog.DiscardHandler))
	polltest.Until(t, "the services are in the kernel", func() bool {
		list, err := d.View.Services(t.Context())
		return err == nil && len(list.Services) > 0 && list.Services[0].State == admin.In
	})
	for _, c := range []struct{ name, user, query, want string }{
		{"everything", "viewer", "", "22 services, 25 servers"},
		{"a service", "viewer", "name=web", "1 services, 3 servers"},
		{"a VIP", "viewer", "name=192.0.2.10", "22 services, 25 servers"},
		{"a real server", "viewer", "name=both", "2 services, 2 servers"},
		{"an address in a service", "viewer", "name=db/10.0.0.12", "1 services, 1 servers"},
		{"an unknown name", "viewer", "name=none", "0 services, 0 servers"},
		{"a brief list", "viewer", "brief=true", "22 services, 0 servers, 1 affected: web with 3 servers, verdict"},
		{"a short list is complete", "viewer", "brief=true&name=10.0.0.31", "20 services, 20 servers, verdict"},
		{"counts", "viewer", "brief=counts", "22 services, 0 servers, 24 of 25 counted, 1 affected: web with 3 servers, verdict"},
		{"a short list has no counts", "viewer", "brief=counts&name=web", "1 services, 3 servers, verdict"},
		{"a name outside of the scope", "deployer", "name=db", "0 services, 0 servers"},
		{"a deployer gets no verdict", "deployer", "brief=true", "1 services, 3 servers"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, body := s.send(s.url, c.user, "GET /v1/services?"+c.query, "")
			var list api.Services
			if err := json.Unmarshal([]byte(body), &list); err != nil || outline(&list) != c.want {
				t.Errorf("got %s, %v; want %s", outline(&list), err, c.want)
			}
		})
	}
}

// A standby needs the weights and connections of the active director.
func TestActiveOnlyAsksNoStandby(t *testing.T) {
	active, standby, _ := startCluster(t, strings.Replace(siteText, "[192.0.2.10]", "[{address: 192.0.2.10, interface: eth0}]", 1), "2s")
	for director, want := range map[*apiserver.Server]int{active: 1, standby: 2} {
		polltest.Until(t, fmt.Sprintf("the list has the counters of %d directors", want), func() bool {
			head, _, err := director.View.StreamServices(t.Context(), api.ServiceQuery{ActiveOnly: true})
			return err == nil && len(head.Counted) == want && len(head.Missing) == 0
		})
	}
}
