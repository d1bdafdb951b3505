package notify

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"os/user"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// runRecipe passes an event about an incident to the script in a section of the manual. url replaces the address of PagerDuty.
// The clock of the director is a minute ahead.
func runRecipe(t *testing.T, section, argument, url, director, state string) error {
	t.Helper()
	_, text, _ := strings.Cut(filetest.Read(t, "../../docs/monitoring.md"), "\n### "+section+"\n")
	text = strings.ReplaceAll(strings.TrimPrefix(strings.Split(text, "```")[1], "sh"), "https://events.pagerduty.com", url)
	me, err := user.Current()
	if err != nil || strings.Contains(text, "https:") {
		t.Fatalf("no user (%v), or the recipe would leave this host:%s", err, text)
	}
	e := event(`pool "shop" is $(down) ` + strings.Repeat("x", 2000))
	e.Kind, e.Key, e.State, e.Director, e.Time = notifyconf.Incident, "pool/shop", state, director, time.Now().Add(time.Minute)
	e.Level = map[string]slog.Level{Open: slog.LevelWarn, Worse: slog.LevelError}[state]
	s := script{set: &notifyconf.Script{Command: []string{"/bin/sh", "-c", text, "recipe", argument}, User: me.Username}}
	return s.send(t.Context(), []*Event{e})
}

func TestAlertmanagerRecipe(t *testing.T) {
	if testing.Short() {
		t.Skip("needs prometheus-alertmanager, which make test-more installs")
	}
	tooltest.Path(t, "prometheus-alertmanager")
	address := nettest.Free(t).String()
	cmd := exec.CommandContext(t.Context(), "prometheus-alertmanager", "--cluster.listen-address=", "--web.listen-address="+address,
		"--storage.path="+t.TempDir(), "--config.file="+filetest.Temp(t, "a.yaml", "{route: {receiver: a}, receivers: [{name: a}]}"))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	send := func(director, state string) error {
		return runRecipe(t, "Alertmanager", "http://"+address, "", director, state)
	}
	alerts := func() (list []struct {
		Labels, Annotations map[string]string
		StartsAt            time.Time
	}) {
		resp, err := http.Get("http://" + address + "/api/v2/alerts?filter=cluster=lab")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
			t.Fatal(err)
		}
		return list
	}
	polltest.Until(t, "the event is accepted", func() bool { return send("d1", Open) == nil })
	if got := alerts(); len(got) != 1 || got[0].StartsAt.After(time.Now().Add(time.Minute)) || got[0].Labels["severity"] != "warning" {
		t.Fatalf("the alerts are %.300v", got)
	}
	if err := send("d1", Worse); err != nil {
		t.Fatal(err)
	}
	if got := alerts(); len(got) != 2 || !strings.Contains(got[0].Annotations["summary"], `pool "shop" is $(down)`) {
		t.Fatalf("the alerts are %.300v", got)
	}
	if err := send("d2", Resolved); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "another director has resolved the alerts", func() bool { return len(alerts()) == 0 })
}

// The server accepts what the Events API v2 requires.
func TestPagerDutyRecipe(t *testing.T) {
	actions := make(chan string, 4)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var e struct {
			Key      string `json:"routing_key"`
			Action   string `json:"event_action"`
			Incident string `json:"dedup_key"`
			Payload  struct{ Summary, Source, Severity string }
		}
		err := json.NewDecoder(r.Body).Decode(&e)
		p := e.Payload
		valid := len(p.Summary) <= 1024 && strings.HasPrefix(p.Summary, "[lab/"+p.Source+`] pool "shop"`)
		if routed := r.URL.Path == "/v2/enqueue" && e.Key == "right"; err != nil || !routed || !valid {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		actions <- e.Action + " " + e.Incident + " " + p.Severity
	}))
	defer s.Close()
	if runRecipe(t, "PagerDuty", filetest.Temp(t, "key", "wrong\n"), s.URL, "d1", Open) == nil {
		t.Error("a rejected event counts as delivered")
	}
	for _, c := range []struct{ director, state, want string }{
		{"d1", Open, "trigger lab/pool/shop warning"},
		{"d1", Worse, "trigger lab/pool/shop critical"},
		{"d2", Resolved, "resolve lab/pool/shop info"},
	} {
		if err := runRecipe(t, "PagerDuty", filetest.Temp(t, "key", "right\n"), s.URL, c.director, c.state); err != nil {
			t.Fatal(err)
		}
		if got := <-actions; got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
