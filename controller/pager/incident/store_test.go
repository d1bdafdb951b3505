package incident

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

func TestIncidentsSurviveARestart(t *testing.T) {
	s, file := newSite(t), newStore(t.TempDir(), slog.New(slog.DiscardHandler))
	s.failed = []string{"d2"}
	s.run(60, down("web3"), certificate)
	s.sent = nil
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	for len(file.load().List) < 2 { // a stop only waits briefly for the disk
		file.run(stopped, s.d1.stored)
	}
	s.start(s.d1, encodeFile(file.load()))
	s.run(60, down("web3"))
	s.expectText("a.pem expires", "d1 resolved certificate/a.pem")
}

// fileOf09 has the incidents of three failed servers with their outage, of a VIP, and of a certificate, as release 0.9 stores them.
const fileOf09 = `[
{"key":"certificate/a.pem","title":"a.pem expires","peak":"degraded","opened":"2026-01-31T11:00:00Z","sent":true,"problems":[
 {"id":"{certificate_expires      a.pem}","code":"certificate_expires","severity":"degraded","subject":"certificate_expires"}]},
{"key":"service/web","title":"service web serves no clients","peak":"critical","opened":"2026-01-31T11:00:00Z","sent":true,"problems":[
 {"id":"server server_down web1","code":"server_down","severity":"degraded","subject":"web1"},
 {"id":"server server_down web2","code":"server_down","severity":"degraded","subject":"web2"},
 {"id":"server server_down web3","code":"server_down","severity":"degraded","subject":"web3"},
 {"id":"{service_down   web   }","code":"service_down","severity":"critical"}]},
{"key":"vip_unreachable","title":"x","peak":"critical","opened":"2026-01-31T11:00:00Z","sent":true,"problems":[
 {"id":"{vip_unreachable 10.0.0.101     }","code":"vip_unreachable","severity":"critical"}]}]`

func TestFileOf09KeepsItsKeys(t *testing.T) {
	s := newSite(t)
	s.idle, s.active, s.failed, s.d1.published = true, "d2", []string{"d1"}, nil
	s.start(s.d2, []byte(fileOf09))
	s.run(60, with(allDown, certificate)...)
	s.expect()
	s.run(60, allDown...)
	s.expect("d2 resolved certificate/a.pem")
	s.failed = nil
	s.start(s.d1, []byte(fileOf09))
	s.run(600, allDown...)
	s.expect()
	s.run(60, down("web2"))
	s.run(60, allDown...)
	s.expect("d2 open outage/service/web")
	s.left = []string{"web2"}
	s.run(600)
	s.expect("d2 resolved outage/service/web")
	s.idle, s.left = false, nil
	s.run(60)
	s.expect("d2 resolved service/web", "d2 resolved vip_unreachable")
}

func TestLargeRecordKeepsItsOutages(t *testing.T) {
	r := gossip.Incidents{List: []incident{{Key: "outage/service/web", Problems: make([]watch, 5000)}}}
	for i := range 500 {
		r.List = append(r.List, incident{Key: fmt.Sprint("host/", i), Text: strings.Repeat("x", 2000)})
	}
	fit := r.Fit()
	if size := gossip.Size(fit); size > cluster.MaxValue || len(fit.List) < 50 || len(fit.List[0].Problems) == 0 {
		t.Errorf("%d incidents have %d bytes", len(fit.List), size)
	}
	if len(r.List[0].Problems) != 5000 {
		t.Error("the original is changed")
	}
}

func TestWarningsAboutTheFile(t *testing.T) {
	for name, c := range map[string]struct {
		create func(path string) error
		want   string // in the log; "" for an empty one
	}{
		"missing":    {func(string) error { return nil }, ""},
		"valid":      {func(path string) error { return os.WriteFile(path, []byte(fileOf09), 0o600) }, ""},
		"damaged":    {func(path string) error { return os.WriteFile(path, []byte("[{"), 0o600) }, "JSON"},
		"unreadable": {func(path string) error { return os.Mkdir(path, 0o700) }, fileName},
	} {
		var log strings.Builder
		s := newStore(t.TempDir(), slog.New(slog.NewTextHandler(&log, nil)))
		if err := c.create(s.path); err != nil {
			t.Fatal(err)
		}
		s.load()
		got := log.String()
		blamesSyntax := strings.Contains(got, "JSON")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) || blamesSyntax != (name == "damaged") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyChangesAreStored(t *testing.T) {
	for name, c := range map[string]struct {
		record gossip.Incidents
		want   int
	}{
		"a sink":       {gossip.Incidents{Sinks: []string{"pager"}}, 0},
		"an incident":  {gossip.Incidents{List: []incident{{Key: "k"}}}, 1},
		"planned work": {gossip.Incidents{Planned: map[string]time.Time{"id": {}}}, 1},
	} {
		s := newStore("", nil)
		s.update(&c.record)
		if got := len(s.changed); got != c.want {
			t.Errorf("%s: %d writes are due", name, got)
		}
	}
}

func TestNothingIsStoredWithoutADirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		newStore("", slog.New(slog.DiscardHandler)).run(ctx, func() gossip.Incidents {
			t.Error("the file is written")
			return gossip.Incidents{}
		})
	})
}

func TestNothingWaitsWithoutAFile(t *testing.T) {
	if new(store).requestWrite() != nil {
		t.Error("a message would wait for a write that never happens")
	}
}

func TestPlannedWorkIsStored(t *testing.T) {
	for _, planned := range []map[string]time.Time{nil, {"a": time.Unix(100, 0)}} {
		r, err := decodeFile(encodeFile(gossip.Incidents{Planned: planned}))
		if err != nil || len(r.Planned) != len(planned) {
			t.Errorf("%v: got %v, %v", planned, r.Planned, err)
		}
	}
}

// Earlier releases read these keys.
func TestOpenIncidentIsStoredAsSent(t *testing.T) {
	var list []savedIncident
	text := encodeFile(gossip.Incidents{List: []incident{{Key: "a", Severity: problem.Critical}}})
	if err := json.Unmarshal(text, &list); err != nil || !list[0].Sent || list[0].Peak != problem.Critical {
		t.Errorf("got %s, %v", text, err)
	}
}
