package commands

import (
	"encoding/json"
	"flag"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// units replaces systemctl: the units in running are active. It returns the file that records the calls.
func units(t *testing.T, running string) string {
	t.Helper()
	dir := t.TempDir()
	script := `#!/bin/sh
echo "$*" >>"` + dir + `/log"
case "$1" in
is-active) case " ` + running + ` " in *" ${3:-$2} "*) ;; *" $2:activating "*) echo activating; exit 3 ;; *) exit 3 ;; esac ;;
restart) [ ! -e "` + dir + `/broken" ] || { echo "Job for $2 failed." >&2; exit 1; } ;;
esac
`
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	agent, distributor := agentSocket, distributorSocket
	agentSocket, distributorSocket = filepath.Join(dir, "agent"), filepath.Join(dir, "distributor")
	t.Cleanup(func() { agentSocket, distributorSocket = agent, distributor })
	return filepath.Join(dir, "log")
}

const (
	orderly = "is-active --quiet drover-director\nrestart drover-director\nis-active --quiet drover-speaker\n" +
		"is-active --quiet drover-realserver\n"
	killed = "is-active --quiet drover-director\nkill --kill-who=main --signal=KILL drover-director\nrestart drover-director\n" +
		"is-active --quiet drover-speaker\nis-active --quiet drover-realserver\n"
	restartedAgent  = "kill --kill-who=main --signal=KILL drover-realserver\nrestart drover-realserver\n"
	noDistributor   = "is-active --quiet drover-distributor\n"
	restartedOutput = "drover-director restarted\n"
)

// The active director hands over to one that has the connection table, and is then stopped gracefully. The agent is killed.
func TestRestart(t *testing.T) {
	asJSON := func(c api.Cluster) string {
		b, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	cluster := api.Cluster{
		Node: "d1", Groups: []api.Group{{Name: "default", Active: "d1"}},
		Members: []api.Member{
			{Name: "d1", Role: "director", State: "alive"}, {Name: "web1", Role: "realserver", State: "alive"}, {Name: "d0", Role: "director", State: "failed"},
			{Name: "d2", Role: "director", State: "alive", Behind: true},
		},
	}
	late := asJSON(cluster)
	cluster.Members[3].Behind = false
	ready := asJSON(cluster)
	cluster.Groups[0].Active = "d2"
	over := asJSON(cluster)

	log := units(t, "drover-director drover-realserver")
	d := newDirector(t, 200, `{"waits_for":["web1"]}`, `{}`, late, ready, over, over)
	status, out, errs := drover(t.Context(), "", "restart", "--director", d.url)
	if status != 0 || errs != "drover: restart: waiting for web1 to restart first\n" || out != "default: d2 is active\n"+restartedOutput+"drover-realserver restarted\n" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
	if got := filetest.Read(t, log); got != orderly+restartedAgent+noDistributor {
		t.Errorf("systemctl was asked for\n%s", got)
	}
	if len(d.asked) != 6 || !strings.HasPrefix(d.asked[4], `POST /v1/handover {"group":"default","to":"d2",`) {
		t.Errorf("the director was asked for %q", d.asked)
	}
}

// If a director refuses, such as one in maintenance, the next one is asked.
func TestRestartAsksTheNext(t *testing.T) {
	log := units(t, "drover-director")
	for _, others := range []string{"d2 d3", "d2"} {
		active := "d1"
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/restart" { // of a release that knows no turns
				w.WriteHeader(http.StatusNotFound)
				return
			}
			if r.Method == http.MethodPost {
				var h gossip.Handover
				if err := json.NewDecoder(r.Body).Decode(&h); err != nil {
					t.Error(err)
				}
				if h.To == "d2" {
					w.WriteHeader(http.StatusConflict)
					_, _ = io.WriteString(w, `{"error":"it is in maintenance"}`)
					return
				}
				active = h.To
			}
			st := api.Cluster{Node: "d1", Groups: []api.Group{{Name: "default", Active: active}}}
			for _, name := range strings.Fields("d1 " + others) {
				st.Members = append(st.Members, api.Member{Name: name, Role: "director", State: "alive"})
			}
			if err := json.NewEncoder(w).Encode(st); err != nil {
				t.Error(err)
			}
		}))
		defer s.Close()
		status, out, errs := drover(t.Context(), "", "restart", "--director", s.URL, "director")
		if others == "d2" {
			noted := errs == "" && out == inPlace+"(d2: it is in maintenance)\n"+restartedOutput
			if status != 0 || !noted || !strings.Contains(filetest.Read(t, log), "KILL") {
				t.Errorf("%d, %q, %q, %q", status, out, errs, filetest.Read(t, log))
			}
		} else if status != 0 || errs != "" || out != "default: d3 is active\n"+restartedOutput || strings.Contains(filetest.Read(t, log), "KILL") {
			t.Errorf("%d, %q, %q, %q", status, out, errs, filetest.Read(t, log))
		}
	}
}

// With anycast VIPs, the kernel keeps forwarding during the restart, and routers keep their routes.
func TestRestartWithAnycastVIPs(t *testing.T) {
	log := units(t, "drover-director drover-speaker")
	d := newDirector(t, 200, `{"node":"d1","groups":[{"name":"default","active":"d2"}],"members":[{"name":"d2"},{"name":"d1","routing":{"vips":["198.51.100.10"]}}]}`)
	status, out, errs := drover(t.Context(), "", "restart", "--director", d.url)
	if status != 0 || errs != "" || out != restartedOutput+"drover-speaker restarted\n" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
	want := strings.Replace(killed, "is-active --quiet drover-realserver", "restart drover-speaker\nis-active --quiet drover-realserver", 1)
	if got := filetest.Read(t, log); got != want+noDistributor {
		t.Errorf("systemctl was asked for\n%s", got)
	}
}

// A director without a cluster, or without another director, is restarted as well.
func TestRestartWithoutSuccessor(t *testing.T) {
	log := units(t, "drover-director")
	d := newDirector(t, 200, `{"node":"d1","mode":"standalone"}`)
	status, out, errs := drover(t.Context(), "", "restart", "--director", d.url)
	if status != 0 || errs != "" || out != restartedOutput || filetest.Read(t, log) != killed+noDistributor {
		t.Errorf("%d, %q, %q, %q", status, out, errs, filetest.Read(t, log))
	}
	d = newDirector(t, 200, `{"node":"d1","groups":[{"name":"default","active":"d1"}],"members":[{"name":"d1","role":"director","state":"alive"}]}`)
	status, out, errs = drover(t.Context(), "", "restart", "--director", d.url, "director")
	if status != 0 || out != inPlace+"(no other director is alive)\n"+restartedOutput || errs != "" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
}

const inPlace = "d1 restarts in place, because no standby can take over "

// A handover whose outcome is unknown is not an ordinary refusal.
func TestRestartWarnsOfAFailedHandover(t *testing.T) {
	units(t, "drover-director")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "handover") {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"error":"not done after 5s","outcome":"unknown"}`)
			return
		}
		_, _ = io.WriteString(w, `{"node":"d1","groups":[{"name":"default","active":"d1"}],
			"members":[{"name":"d2","role":"director","state":"alive"}]}`)
	}))
	defer s.Close()
	status, out, errs := drover(t.Context(), "", "restart", "--director", s.URL, "director")
	if status != 0 || out != restartedOutput || errs != "warning: the director restarts without a handover: d2: not done after 5s\n" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
}

// The end of the wait for a standby does not abort a request, which would look like a director that does not respond.
func TestRestartWithIncompleteSuccessor(t *testing.T) {
	units(t, "drover-director")
	wait := successorWait
	successorWait = 0
	t.Cleanup(func() { successorWait = wait })
	cluster, err := json.Marshal(api.Cluster{Node: "d1", Groups: []api.Group{{Name: "default", Active: "d1"}},
		Members: []api.Member{{Name: "d2", Role: "director", State: "alive", Behind: true}}})
	if err != nil {
		t.Fatal(err)
	}
	status, _, errs := drover(t.Context(), "", "restart", "--director", newDirector(t, 200, string(cluster)).url, "director")
	if status != 0 || errs != "warning: the director restarts without a handover: no other director has the complete connection table yet\n" {
		t.Errorf("%d, %q", status, errs)
	}
}

func TestRestartRefused(t *testing.T) {
	log := units(t, "drover-realserver")
	for _, x := range []struct {
		args   string
		status int
		want   string
	}{
		{"restart proxy", 2, `"proxy" is not one of: director, speaker, realserver`},
		{"restart director", 1, "drover-director is not running: systemctl start drover-director"},
		{"restart realserver", 1, "systemctl restart drover-realserver: exit status 1: Job for drover-realserver failed."},
	} {
		filetest.Write(t, filepath.Join(filepath.Dir(log), "broken"), "")
		if status, out, errs := drover(t.Context(), "", strings.Fields(x.args)...); status != x.status || out != "" || !strings.Contains(errs, x.want) {
			t.Errorf("%s: %d, %q, %q", x.args, status, out, errs)
		}
	}
}

// The unit of a voter is activating for up to a lease. An upgrade in that time must not leave the old program running.
func TestRestartWaitsForStartingVoter(t *testing.T) {
	log := units(t, "drover-realserver:activating")
	if status, _, errs := drover(t.Context(), "", "restart", "realserver"); status != 1 || !strings.Contains(errs, "is not running") {
		t.Errorf("between two failed starts: %d, %q", status, errs)
	}
	l, err := net.Listen("unix", agentSocket)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	err = awaitActive(cli.NewContext(nil, new(flag.FlagSet), nil), "realserver")
	if calls := filetest.Read(t, log); err != nil || !strings.HasSuffix(calls, "\nstart drover-realserver\n") {
		t.Errorf("%v after the calls\n%s", err, calls)
	}
}

func TestRestartFollowsTheRanking(t *testing.T) {
	for want, ranking := range map[string][]string{"d2": nil, "d3": {"d3", "d2"}, "d4": {"d4"}} {
		st := api.Cluster{Node: "d1"}
		for _, name := range []string{"d1", "d2", "d3", "d4"} {
			st.Members = append(st.Members, api.Member{Name: name, Role: "director", State: "alive"})
		}
		if got, _ := successor(&st, ranking, nil); got != want {
			t.Errorf("with %v: got %s, want %s", ranking, got, want)
		}
	}
}

func TestRestartExplainsARejectedHandover(t *testing.T) {
	for _, tc := range []struct {
		status          int
		text, out, errs string
	}{
		{http.StatusConflict, "d2 is not eligible", inPlace + "(d2 is not eligible)\n", ""},
		{http.StatusConflict, "d20 is active", inPlace + "(d2: d20 is active)\n", ""},
		{http.StatusForbidden, "not permitted", "", "warning: the director restarts without a handover: d2: not permitted"},
	} {
		units(t, "drover-director")
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "handover") {
				w.WriteHeader(tc.status)
				_, _ = io.WriteString(w, `{"error":"`+tc.text+`"}`)
				return
			}
			_, _ = io.WriteString(w, `{"node":"d1","groups":[{"name":"default","active":"d1"}],
				"members":[{"name":"d2","role":"director","state":"alive"}]}`)
		}))
		t.Cleanup(s.Close)
		status, out, errs := drover(t.Context(), "", "restart", "--director", s.URL, "director")
		if status != 0 || out != tc.out+restartedOutput || strings.TrimSpace(errs) != tc.errs {
			t.Errorf("%s: %d, %q, %q", tc.text, status, out, errs)
		}
	}
}
