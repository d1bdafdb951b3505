package notify

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"os/user"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
	"github.com/drover-lb/drover/internal/host/tooltest"
	"github.com/drover-lb/drover/internal/nettest"
	"github.com/drover-lb/drover/internal/polltest"
	"github.com/drover-lb/drover/notify/sink"
)

// runRecipe passes an error to the script in a section of the manual. url replaces the address of PagerDuty.
func runRecipe(t *testing.T, section, argument, url string) error {
	t.Helper()
	_, text, _ := strings.Cut(filetest.Read(t, "../docs/monitoring.md"), "\n### "+section+"\n")
	text = strings.ReplaceAll(strings.TrimPrefix(strings.Split(text, "```")[1], "sh"), "https://events.pagerduty.com", url)
	me, err := user.Current()
	if err != nil || strings.Contains(text, "https:") {
		t.Fatalf("no user (%v), or the recipe would leave this host:%s", err, text)
	}
	e := event(`pool "shop" is $(down) ` + strings.Repeat("x", 2000))
	e.Level = slog.LevelError
	s := script{set: &sink.Script{Command: []string{"/bin/sh", "-c", text, "recipe", argument}, User: me.Username}}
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
	polltest.Until(t, "the event is accepted", func() bool { return runRecipe(t, "Alertmanager", "http://"+address, "") == nil })
	resp, err := http.Get("http://" + address + "/api/v2/alerts?filter=severity=critical&filter=cluster=lab&filter=director=d1")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), `pool \"shop\" is $(down)`) {
		t.Errorf("the alerts are %s", body)
	}
}

// The server accepts what the Events API v2 requires.
func TestPagerDutyRecipe(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var e struct {
			Key     string `json:"routing_key"`
			Action  string `json:"event_action"`
			Payload struct{ Summary, Source, Severity string }
		}
		err := json.NewDecoder(r.Body).Decode(&e)
		if p := e.Payload; err != nil || r.URL.Path != "/v2/enqueue" || e.Key != "right" || e.Action != "trigger" || p.Source != "d1" ||
			p.Severity != "critical" || len(p.Summary) > 1024 || !strings.HasPrefix(p.Summary, `[lab/d1] pool "shop"`) {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer s.Close()
	for _, key := range []string{"right", "wrong"} {
		if err := runRecipe(t, "PagerDuty", filetest.Temp(t, "key", key+"\n"), s.URL); (err == nil) != (key == "right") {
			t.Errorf("with the %s key: %v", key, err)
		}
	}
}
