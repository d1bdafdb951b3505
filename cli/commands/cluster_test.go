package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// drover runs the program, and returns its exit status and output.
func drover(ctx context.Context, stdin string, args ...string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	status = run(ctx, append([]string{"drover"}, args...), strings.NewReader(stdin), &out, &errs)
	return status, out.String(), errs.String()
}

// director returns the given answers in order, and records the requests.
type director struct {
	url   string
	asked []string
}

func newDirector(t *testing.T, status int, answers ...string) *director {
	d := new(director)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		d.asked = append(d.asked, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(b)))
		w.WriteHeader(status)
		io.WriteString(w, answers[min(len(d.asked), len(answers))-1])
	}))
	t.Cleanup(s.Close)
	d.url = s.URL
	return d
}

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// aCluster has an example of everything that drover status can show.
func aCluster() *api.Cluster {
	before := func(d time.Duration) time.Time { return now.Add(-d) }
	ip := netip.MustParseAddr
	return &api.Cluster{
		Node: "d1", Label: "prod", Mode: "lease", Lease: 0.4, Fingerprint: "0123abcd", Started: before(time.Hour), Maintenance: true,
		Fence: "the kernel (BPF at the VIPs' interfaces)",
		Spec:  gossip.Spec{Source: "replicated", Version: "7.3", Acked: "7.2", Hash: strings.Repeat("ab", 32)},
		Groups: []api.Group{
			{Name: "blue", VIPs: []string{"192.0.2.10"}, Role: "active", Active: "d1", Since: before(90 * time.Second), Epoch: 7, Margin: 0.2871, Why: "elected with 2 of 3 votes", Eligible: true,
				Lease: 2.24, LeaseWhy: "this node was not scheduled for 810ms, 12s ago", Cost: 2.29,
				Votes: []api.Vote{{Voter: "d1", For: "d1", Left: 0.3}, {Voter: "d2", For: "d1", Left: 0.2871}, {Voter: "w", Reason: "no response for 3s"}}},
			{Name: "green", VIPs: []string{"192.0.2.11"}, Role: "standby", Since: before(50 * time.Hour), VacantSince: before(50 * time.Hour),
				Epoch: 6, Why: "not this", Reason: "interface eth1 has no carrier",
				Votes: []api.Vote{{Voter: "d1", Reason: "would grant"}}},
		},
		Members: []api.Member{
			{Name: "d1", Role: "director", Address: "10.0.0.1:7946", State: "alive", Since: before(time.Hour), Version: "1.2.3", Voter: true, Active: []string{"blue", "red"},
				Spec: &gossip.Spec{Version: "7.3", Hash: "ff"}, Conns: &gossip.Conns{Active: 1200, Inactive: 7}, Behind: true,
				Sync: &gossip.SyncReport{Enabled: true, Roles: []string{"master", "backup"}}},
			{Name: "d2", Role: "director", Address: "10.0.0.2:7946", State: "failed", Since: before(1500 * time.Millisecond), Version: "1.2.3", Voter: true,
				Spec: &gossip.Spec{Source: "/etc/drover/director.yaml", Hash: strings.Repeat("cd", 32)},
				Sync: &gossip.SyncReport{Error: "no such device"}},
			{Name: "d3", Role: "director", Address: "10.0.0.3:7946", State: "never seen", Since: before(time.Minute)},
			{Name: "w", Role: "witness", Address: "10.0.0.9:7946", State: "alive", Since: before(12 * time.Millisecond), Voter: true},
			{Name: "r1", Role: "realserver", Address: "10.0.0.11:7946", State: "alive", Since: before(3 * time.Hour),
				Agent: &gossip.Agent{Pool: "web", Weight: 100, VIPs: []gossip.AgentVIP{{Address: ip("192.0.2.10"), Phase: "silent", Ready: true},
					{Address: ip("192.0.2.11"), Phase: "silent", Ready: true}}}},
			{Name: "r2", Role: "realserver", State: "alive", Since: before(3 * time.Hour),
				Agent: &gossip.Agent{Weight: 0, VIPs: []gossip.AgentVIP{{Address: ip("192.0.2.10"), Phase: "silent", Ready: true},
					{Address: ip("192.0.2.11"), Phase: "answered", Reason: "answers ARP"},
					{Address: ip("fd00::1"), Phase: "absent", Reason: "the second reason"}}}},
			{Name: "r3", Role: "realserver", State: "left", Since: before(time.Minute),
				Agent: &gossip.Agent{Pool: "web", Weight: 1, Draining: true}},
			{Name: "r4", Role: "realserver", State: "alive", Since: before(time.Minute),
				Agent: &gossip.Agent{Pool: "web", Weight: 1, Draining: true}},
			{Name: "r5", Role: "realserver", State: "alive", Since: before(time.Minute)},
		},
		Drains: []api.DrainedServer{{Service: "web", Server: "r4", Drain: api.Drain{State: "draining", Since: before(5 * time.Second), Then: "keep", Text: "12 connections, 25 s left"}},
			{Service: "dns", Server: "r9", Drain: api.Drain{State: "expired", Since: before(time.Hour), Then: "remove", Text: "3 connections left at the deadline 59 s ago"}}},
		Notify: []notify.Status{{Name: "ops", Kind: "webhook", Sent: 7, Error: "once", ErrorAt: before(time.Hour), Last: before(time.Minute)},
			{Name: "pager", Kind: "script", Queued: 12, Dropped: 3, Failing: before(5 * time.Minute), Error: "exit status 3: no modem"}},
		Problems: problem.Remark.Each("d2 has another specification",
			"mode priority: a partition would leave two active directors (split brain)"),
	}
}

func TestCommands(t *testing.T) {
	st, err := json.Marshal(aCluster())
	if err != nil {
		t.Fatal(err)
	}
	const specification = "vips: [{address: 192.0.2.10, interface: eth0}]\nservices: [{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}]\n"
	file := filetest.Temp(t, "s.yaml", specification)
	change := func(extra string) string {
		b, _ := json.Marshal(specification)
		who, _ := json.Marshal(connect.User())
		return `PUT /v1/spec {"content":` + string(b) + `,"who":` + string(who) + extra + `,"keep_drains":true}`
	}
	changed := `{"version":"7.4","stored":["d1","d3"],"missing":{"d9":"no answer","d2":"is down"}}`
	entry := `{"version":"7.3","when":"2026-03-01T12:00:00Z","who":"me@here","what":"more","node":"d1","acknowledged":true,"content":"vips: []\n"}`
	for _, tc := range []struct {
		args   string
		answer string
		Names  string
		want   string
	}{
		{"promote d1", string(st),
			`POST /v1/handover {"to":"d1","why":"drover promote","by":"` + connect.User() + `"}`,
			"blue: d1 is active\ngreen: no director is active\n"},
		{"promote --force d1", string(st),
			`POST /v1/handover {"to":"d1","why":"drover promote","by":"` + connect.User() + `","force":true}`,
			"blue: d1 is active\ngreen: no director is active\n"},
		{"promote d1 -g green", string(st),
			`POST /v1/handover {"group":"green","to":"d1","why":"drover promote","by":"` + connect.User() + `"}`,
			"green: no director is active\n"},
		{"promote -g green d1", string(st),
			`POST /v1/handover {"group":"green","to":"d1","why":"drover promote","by":"` + connect.User() + `"}`,
			"green: no director is active\n"},
		{"stepdown -g blue", string(st),
			`POST /v1/handover {"group":"blue","why":"drover stepdown","by":"` + connect.User() + `"}`,
			"blue: d1 is active\n"},
		{"maintenance on", `{"on":true}`, `POST /v1/maintenance {"on":true}`, ""},
		{"maintenance on --force", `{"on":true,"force":true}`, `POST /v1/maintenance {"on":true,"force":true}`, ""},
		{"maintenance off", `{"on":false}`, `POST /v1/maintenance {"on":false}`, ""},
		{"apply -f " + file, changed, change(`,"what":"drover apply -f ` + file + `"`),
			"version 7.4 is on 2 of 4 directors: d1, d3\n  d2 will get it when it is back: is down\n  d9 will get it when it is back: no answer\n"},
		{"apply -m more --if-version 7.3 --file -", `{"version":"7.3","unchanged":true}`, change(`,"what":"more","if_version":"7.3"`), "unchanged: version 7.3 is the same\n"},
		{"apply -m more -f -", `{"version":"7.4","stored":["d1"],"unfit":{"d2":"has no bgp:"},"lacking":{"wbe":"no node is a member of pool \"wbe\"; there is: web"}}`, change(`,"what":"more"`),
			"version 7.4 is on 1 of 1 directors: d1\n  d2 does not use it: has no bgp:\n  warning: no node is a member of pool \"wbe\"; there is: web\n"},
		{"apply --dry-run -f -", `{"plan":"# nothing to do\n","lacking":{"wbe":"no node"}}`, change(`,"what":"drover apply --dry-run -f -","dry_run":true`), "# nothing to do\n# warning: no node\n"},
		{"apply --dry-run -f -", `{"plan":"# nothing to do\n"}`, change(`,"what":"drover apply --dry-run -f -","dry_run":true`), "# nothing to do\n"},
		{"rollback --if-version 7.3 7.1", changed, `POST /v1/rollback {"version":"7.1","who":"` + connect.User() + `","if_version":"7.3"}`,
			"version 7.4 is on 2 of 4 directors: d1, d3\n  d2 will get it when it is back: is down\n  d9 will get it when it is back: no answer\n"},
		{"rollback --source a ../spec", changed, `POST /v1/sources/a/history/..%2Fspec/rollback {"who":"` + connect.User() + `"}`,
			"version 7.4 is on 2 of 4 directors: d1, d3\n  d2 will get it when it is back: is down\n  d9 will get it when it is back: no answer\n"},
		{"history", "[" + entry + `,{"version":"7.2","when":"2026-03-01T11:00:00Z","node":"d2","acknowledged":false}]`, "GET /v1/history",
			"VERSION  WHEN                 WHO      BY  WHAT\n7.3      2026-03-01 12:00:00  me@here  d1  more\n7.2      2026-03-01 11:00:00  -        d2  (not acknowledged yet)\n"},
		{"history 7.3", entry, "GET /v1/history/7.3", "vips: []\n"},
		{"events", `[{"seq":3,"when":"2026-03-01T12:00:00.25Z","kind":"role","text":"group default: active"}]`, "GET /v1/events?after=0",
			"2026-03-01 12:00:00.250  role          group default: active\n"},
		{"events -o json", `[{"seq":3,"when":"2026-03-01T12:00:00Z","kind":"a","text":"b"},{"seq":4,"when":"2026-03-01T12:00:00Z","kind":"c","text":"d"}]`, "GET /v1/events?after=0",
			`{"seq":3,"when":"2026-03-01T12:00:00Z","kind":"a","text":"b"}` + "\n" + `{"seq":4,"when":"2026-03-01T12:00:00Z","kind":"c","text":"d"}` + "\n"},
		{"notify list", `[]`, "GET /v1/notify", "no recipients are configured (director: notify)\n"},
		{"notify list", `[{"name":"ops","kind":"webhook","sent":0,"queued":0,"dropped":0}]`, "GET /v1/notify",
			"SINK  KIND     SENT  QUEUED  DROPPED  LAST SENT  STATE\nops   webhook  0     0       0        -          -\n"},
		{"notify test", `[{"name":"ops","kind":"webhook","took_seconds":0.0123}]`, `POST /v1/notify/test {"who":"` + connect.User() + `"}`,
			"SINK  KIND     TOOK  ANSWER\nops   webhook  12ms  accepted\n"},
		{"notify test -o json ops", `[{"name":"ops","kind":"mail","took_seconds":1}]`,
			`POST /v1/notify/test {"sink":"ops","who":"` + connect.User() + `"}`,
			"[\n  {\n    \"name\": \"ops\",\n    \"kind\": \"mail\",\n    \"took_seconds\": 1\n  }\n]\n"},
		{"keys list", `[{"node":"d1","keys":["aa","bb"]},{"node":"w","keys":["aa"]}]`, `POST /v1/keys {"op":"list"}`, "NODE  KEYS\nd1    aa bb\nw     aa\n"},
		{"voters force", `{"voters":["d1","web2"]}`, "POST /v1/voters/force", "voters are now d1, web2\n"},
		{"keys use KEY", `[]`, `POST /v1/keys {"op":"use","key":"KEY"}`, "NODE  KEYS\n"},
	} {
		d := newDirector(t, http.StatusOK, tc.answer)
		t.Setenv("DROVER_DIRECTOR", d.url)
		status, out, errs := drover(t.Context(), specification, strings.Fields(tc.args)...)
		if status != 0 || out != tc.want || errs != "" {
			t.Errorf("%s: exit status %d, %q\ngot\n%s\nwant\n%s", tc.args, status, errs, out, tc.want)
		}
		want := []string{tc.Names}
		if strings.HasPrefix(tc.args, "promote") { // whether the standby is complete
			want = []string{"GET /v1/cluster?tables=false", tc.Names}
		}
		if !slices.Equal(d.asked, want) {
			t.Errorf("%s: asked\n%q\nwant\n%q", tc.args, d.asked, want)
		}
	}
}

// The replicated specification is UTF-8 and keeps the line endings of the file.
func TestApplyAcceptsCommonEncodings(t *testing.T) {
	const windows = "# Größe\r\nvips: []\r\nservices: []\r\n"
	want, _ := json.Marshal(windows)
	d := newDirector(t, http.StatusOK, `{"version":"7.4"}`)
	t.Setenv("DROVER_DIRECTOR", d.url)
	status, _, errs := drover(t.Context(), "\ufeff"+windows, "apply", "-f", "-")
	if status != 0 || errs != "" || len(d.asked) != 1 || !strings.HasPrefix(d.asked[0], `PUT /v1/spec {"content":`+string(want)+",") {
		t.Errorf("exit status %d, %q, asked %q", status, errs, d.asked)
	}
	status, _, errs = drover(t.Context(), "vips: []\n# Gr\xf6\xdfe\nservices: []\n", "apply", "-f", "-")
	if status != 2 || !strings.HasPrefix(errs, "standard input:2:5: is not UTF-8: ") || len(d.asked) != 1 {
		t.Errorf("Latin-1: exit status %d, %q, asked %q", status, errs, d.asked)
	}
}

func TestStatusAndMembers(t *testing.T) {
	st, err := json.Marshal(aCluster())
	if err != nil {
		t.Fatal(err)
	}
	socket := fakeDirector(t, map[string]string{"/v1/cluster": string(st), "/v1/status": "{}", "/v1/services": `{"pools": []}`})
	var back api.Cluster
	status, out, errs := drover(t.Context(), "", "status", "-o", "json", "--director", socket)
	if status != 0 || json.Unmarshal([]byte(out), &back) != nil || back.Members[8].Name != "r5" {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
	var list []api.Member
	status, out, errs = drover(t.Context(), "", "members", "-o=json", "--director", socket)
	if status != 0 || json.Unmarshal([]byte(out), &list) != nil || len(list) != 9 {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
	status, out, errs = drover(t.Context(), "", "members", "--director", socket)
	line := strings.Fields(strings.Split(out, "\n")[4])
	if line[4] = "SINCE"; status != 0 || strings.Join(line, " ") != "w witness 10.0.0.9:7946 alive SINCE yes -" || strings.Count(out, "\n") != 10 {
		t.Errorf("exit status %d, %q\n%s", status, errs, out)
	}
	status, out, errs = drover(t.Context(), "", "status", "--director", socket)
	if status != 0 || !strings.HasPrefix(out, "1 of 2 VIPs served; ") || !strings.Contains(out, "\ncluster prod, seen from d1: ") {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
}

func TestMembersNamesDistributors(t *testing.T) {
	d := newDirector(t, 200, `{"members":[{"name":"p1","role":"witness","state":"alive","distributor":{}}]}`)
	if _, out, errs := drover(t.Context(), "", "members", "--director", d.url); !strings.Contains(out, "p1    distributor") {
		t.Errorf("%q, %q", out, errs)
	}
	if _, out, errs := drover(t.Context(), "", "members", "-o=json", "--director", d.url); !strings.Contains(out, `"witness"`) {
		t.Errorf("the role in JSON has changed: %q, %q", out, errs)
	}
}

// All events are printed exactly once, and an interruption is not an error.
func TestEventsWatch(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	var asked []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.RawQuery)
		switch len(asked) {
		case 1, 3:
			io.WriteString(w, "[]")
		case 2:
			io.WriteString(w, `[{"seq":1,"when":"2026-03-01T12:00:00Z","kind":"a","text":"b"},{"seq":2,"when":"2026-03-01T12:00:00Z","kind":"c","text":"d"}]`)
		default:
			interrupt()
			<-r.Context().Done()
		}
	}))
	defer s.Close()
	status, out, errs := drover(ctx, "", "events", "-w", "--director", s.URL)
	s.Close()
	if want := "2026-03-01 12:00:00.000  a             b\n2026-03-01 12:00:00.000  c             d\n"; status != 0 || out != want || errs != "" {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
	if want := []string{"after=0", "after=0&wait=10s", "after=2&wait=10s", "after=2&wait=10s"}; !slices.Equal(asked, want) {
		t.Errorf("asked %q, want %q", asked, want)
	}
}

func TestExitStatus(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		filetest.Write(t, path, content)
		return path
	}
	good, bad := file("good.yaml", "vips: []\nservices: []\n"), file("bad.yaml", "vips: [{address: nope}]\nservices: []\n")
	filetest.Chmod(t, good, 0o644)
	missing := filepath.Join(dir, "absent")
	asking := []string{"status", "members", "promote d1", "stepdown", "maintenance on", "apply -f " + good, "history", "history 1.1", "rollback 1.1", "events", "events -w", "notify list", "notify test", "keys list", "keys add K", "keys use K", "keys remove K"}

	t.Setenv("DROVER_DIRECTOR", missing)
	for _, args := range asking {
		status, out, errs := drover(t.Context(), "", strings.Fields(args)...)
		if status != cmdline.ExitNoDirector || out != "" || !strings.HasPrefix(errs, "drover: cannot connect to the director at "+missing+": ") || !strings.Contains(errs, "--director") {
			t.Errorf("no director: %s: %d, %q, %q", args, status, out, errs)
		}
	}
	if _, _, errs := drover(t.Context(), "", "certificates", "--socket", missing); !strings.Contains(errs, "to drover-distributor at ") ||
		!strings.Contains(errs, "systemctl status drover-distributor") {
		t.Errorf("no distributor: %q", errs)
	}
	for answer, want := range map[int]int{http.StatusConflict: cmdline.ExitConflict, http.StatusBadRequest: 1, http.StatusServiceUnavailable: 1} {
		d := newDirector(t, answer, `{"error":"it is not so"}`)
		t.Setenv("DROVER_DIRECTOR", d.url)
		for _, args := range asking {
			if status, out, errs := drover(t.Context(), "", strings.Fields(args)...); status != want || out != "" || errs != "drover: it is not so\n" {
				t.Errorf("answer %d: %s: %d, %q, %q", answer, args, status, out, errs)
			}
		}
	}
	d := newDirector(t, http.StatusOK, `[{"node":"d1","keys":["aa"]},{"node":"w","error":"no answer"}]`)
	t.Setenv("DROVER_DIRECTOR", d.url)
	if status, out, errs := drover(t.Context(), "", "keys", "add", "K"); status != 1 || out != "NODE  KEYS\nd1    aa\nw     FAILED: no answer\n" || errs != "drover: 1 of 2 nodes failed\n" {
		t.Errorf("keys add: %d, %q, %q", status, out, errs)
	}
	d = newDirector(t, http.StatusOK, `[{"node":"d1","keys":["aa"]},{"node":"w","down":true}]`)
	t.Setenv("DROVER_DIRECTOR", d.url)
	if status, out, errs := drover(t.Context(), "", "keys", "add", "K"); status != 0 || !strings.Contains(out, "\nw     DOWN, and keeps its keys: ") || errs != "" {
		t.Errorf("keys add with a node that is down: %d, %q, %q", status, out, errs)
	}

	d = newDirector(t, http.StatusOK, `[{"name":"ops","kind":"webhook","took_seconds":2,"said":"200 OK"},{"name":"pager","kind":"script","took_seconds":0.5,"error":"exit status 3"}]`)
	t.Setenv("DROVER_DIRECTOR", d.url)
	if status, out, errs := drover(t.Context(), "", "notify", "test"); status != 1 || out != "SINK   KIND     TOOK   ANSWER\nops    webhook  2s     accepted: 200 OK\npager  script   500ms  FAILED: exit status 3\n" || errs != "drover: 1 of 2 recipients did not accept the event\n" {
		t.Errorf("notify test: %d, %q, %q", status, out, errs)
	}

	d = newDirector(t, http.StatusOK, "{}")
	t.Setenv("DROVER_DIRECTOR", d.url)
	for args, want := range map[string]string{
		"nope":                       `unknown command "nope" (drover --help lists them)`,
		"keys nope":                  `unknown command "nope" (drover keys --help lists them)`,
		"lab nope":                   `unknown command "nope" (drover lab --help lists them)`,
		"--nope":                     "unknown option --nope (drover --help lists them)",
		"status --nope":              "unknown option --nope (drover status --help lists them)",
		"keys list --nope":           "unknown option --nope (drover keys list --help lists them)",
		"status --driector=x":        "unknown option --driector, did you mean --director? (drover status --help lists them)",
		"status --json":              "unknown option --json, did you mean -o json? (drover status --help lists them)",
		"members -json":              "unknown option -json, did you mean -o json? (drover members --help lists them)",
		"keys list --json":           "unknown option --json, did you mean -o json? (drover keys list --help lists them)",
		"keys add " + good:           "keys add: failed to read the key file: " + good + ": mode 0644 lets others read or write it",
		"stauts":                     `unknown command "stauts", did you mean status? (drover --help lists them)`,
		"service lst":                `unknown command "lst", did you mean list? (drover service --help lists them)`,
		"members -o nmae":            `members: output "nmae" is not one of: text, wide, name, json, yaml`,
		"status extra":               `status: unexpected argument "extra" (usage: `,
		"promote":                    "promote: an argument is missing (usage: ",
		"promote d1 d2":              `promote: unexpected argument "d2" (usage: `,
		"maintenance maybe":          `maintenance: "maybe" is neither on nor off`,
		"status -o xml":              `status: output "xml" is not one of: text, wide, json, yaml`,
		"status --director 10.0.0.1": `director "10.0.0.1" is neither the absolute path of a socket nor http`,
		"apply":                      "apply: -f is missing (usage: ",
		"plan":                       "plan: -f is missing (usage: ",
		"apply -f " + missing:        "open " + missing + ": no such file or directory",
		"rollback 1.2 1.3":           `rollback: unexpected argument "1.3" (usage: `,
		"notify test a b":            `notify test: unexpected argument "b" (usage: `,
		"keys use":                   "keys use: an argument is missing (usage: ",
		"keys list K":                `keys list: unexpected argument "K" (usage: `,
		"keys generate a b":          `unexpected argument "b"`,
		"top -n 1e99":                `-n "1e99": not a valid number`,
	} {
		status, out, errs := drover(t.Context(), "", strings.Fields(args)...)
		if status != 2 || out != "" || !strings.HasPrefix(errs, "drover: "+want) {
			t.Errorf("%s: %d, %q\ngot  %s\nwant drover: %s", args, status, out, errs, want)
		}
	}
	if status, out, errs := drover(t.Context(), "", "apply", "-f", bad); status != 2 || out != "" || !strings.HasPrefix(errs, bad+":1:18: ") {
		t.Errorf("apply of a bad file: %d, %q, %q", status, out, errs)
	}
	long := filetest.Temp(t, "long.yaml", bytes.Repeat([]byte("#"), api.MaxSpec+1))
	for from, name := range map[string]string{"-": "standard input", long: long} {
		status, out, errs := drover(t.Context(), strings.Repeat("#", api.MaxSpec+1), "apply", "-f", from)
		if want := "drover: " + name + ": exceeds the 8 MiB limit for a specification\n"; status != 2 || out != "" || errs != want {
			t.Errorf("apply of too much: %d, %q, %q, want %q", status, out, errs, want)
		}
	}
	if len(d.asked) != 0 {
		t.Errorf("asked %q", d.asked)
	}
	for _, args := range []string{"", "keys", "lab"} { // help
		if status, out, errs := drover(t.Context(), "", strings.Fields(args)...); status != 0 || !strings.Contains(out, "COMMANDS:") || errs != "" {
			t.Errorf("%q: %d, %q, %q", args, status, out, errs)
		}
	}
}

func TestKeysGenerate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "etc", "drover", "cluster.key")
	if status, out, errs := drover(t.Context(), "", "keys", "generate", path); status != 0 || out != "" || errs != "" {
		t.Fatalf("exit status %d, %q, %q", status, out, errs)
	}
	fi, err := os.Stat(path)
	if err != nil || fi.Mode() != 0o600 {
		t.Fatalf("mode %v, %v", fi.Mode(), err)
	}
	first := filetest.Read(t, path)
	if status, out, errs := drover(t.Context(), "", "keys", "generate", path); status != 1 || out != "" || errs != "drover: failed to write the key: open "+path+": file exists\n" {
		t.Errorf("a second time: exit status %d, %q, %q", status, out, errs)
	}
	if again, err := os.ReadFile(path); err != nil || string(again) != first {
		t.Errorf("the key was overwritten: %q, %q, %v", first, again, err)
	}
	if _, err := keyring.Parse(strings.TrimSpace(first)); err != nil {
		t.Errorf("%q is not a key: %v", first, err)
	}
	status, out, errs := drover(t.Context(), "", "keys", "generate")
	if status != 0 || errs != "" || out == first || len(out) != len(first) {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
}

func TestWhoami(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("SUDO_USER", "alice")
	if got := connect.User(); got != "alice@"+host {
		t.Errorf("behind sudo: %q", got)
	}
	t.Setenv("SUDO_USER", "")
	if got := connect.User(); got == "alice@"+host || !strings.HasSuffix(got, "@"+host) {
		t.Errorf("got %q", got)
	}
}

// Explaining a VIP includes the reason why the director that holds it cannot connect to it, except with masquerading.
func TestExplainLocalClients(t *testing.T) {
	routed := []api.Service{{Service: "TCP 10.0.0.100:80", Servers: []api.Server{{Forward: "Route"}}}}
	if got := services.ExplainLocalClients(routed, "10.0.0.100"); !strings.Contains(got, "the director that has 10.0.0.100") {
		t.Errorf("%q", got)
	}
	if got := services.ExplainLocalClients(routed, "web") + services.ExplainLocalClients(routed, "10.0.0.11") + services.ExplainLocalClients([]api.Service{{Service: "TCP 10.0.0.100:80", Servers: []api.Server{{Forward: "Masq"}}}}, "10.0.0.100"); got != "" {
		t.Errorf("%q", got)
	}
}

func TestPrintStatus(t *testing.T) {
	for name, st := range map[string]*api.Cluster{
		"status.golden": aCluster(),
		// A standalone director that has just started, with its own file.
		"status-first.golden": {Node: "d1", Label: "drover", Mode: "priority", Lease: 3, Fence: "nothing",
			Spec:    gossip.Spec{Source: "/etc/drover/director.yaml", Hash: "ab"},
			Groups:  []api.Group{{Name: "default", Role: "standby", Since: now, Why: "just started", Eligible: true}},
			Members: []api.Member{{Name: "d1", Role: "director", State: "alive", Since: now, Voter: true}}},
		// A director without a specification.
		"status-unknown.golden": {Node: "d1", Label: "drover", Mode: "lease", Lease: 0.4, Fence: "nothing",
			Spec:     gossip.Spec{Source: "replicated"},
			Groups:   []api.Group{{Name: "default", Role: "standby", Since: now, Why: "just started", Eligible: true, Active: "d2", Lease: 0.4, Cost: 0.45}},
			Members:  []api.Member{{Name: "d1", Role: "director", State: "alive", Since: now, Voter: true}},
			Problems: problem.Remark.Each("d1: every stored specification is damaged: wait until another director sends it")},
		// Directors with anycast VIPs.
		"status-routers.golden": {Node: "d1", Label: "drover", Mode: "lease", Lease: 0.4, Fence: "nothing",
			Spec:   gossip.Spec{Source: "replicated", Version: "1.1", Acked: "1.1", Hash: "ab"},
			Groups: []api.Group{{Name: "default", Role: "active", Since: now, Why: "granted by 2 of 3 voters", Eligible: true, Active: "d1", Lease: 0.4, Cost: 0.45}},
			Members: []api.Member{
				{Name: "d1", Role: "director", State: "alive", Since: now, Voter: true, Active: []string{"default"},
					Routing: &gossip.Routing{VIPs: []netip.Addr{netip.MustParseAddr("198.51.100.10")}, Table: "a",
						Routers: []gossip.Router{{Address: netip.MustParseAddr("10.0.0.1"), State: "established", Since: now, BFD: "up"},
							{Address: netip.MustParseAddr("10.0.0.2"), State: "active", Since: now, Why: "the router is away"}}}},
				{Name: "d2", Role: "director", State: "alive", Since: now, Voter: true, Routing: &gossip.Routing{
					VIPs: []netip.Addr{netip.MustParseAddr("198.51.100.10")}, Table: "b",
					Behind:  "d2 is in maintenance",
					Routers: []gossip.Router{{Address: netip.MustParseAddr("10.0.0.1"), State: "established", Since: now, BFD: "up"}}}},
				{Name: "d3", Role: "director", State: "alive", Since: now, Voter: true,
					Routing: &gossip.Routing{Table: "a", Error: "no speaker answers"}},
			}},
		// Distributors, and real servers that are out for reasons that aCluster does not cover.
		"status-distributors.golden": {Node: "d1", Label: "drover", Mode: "lease", Lease: 0.4, Fence: "nothing",
			Spec:   gossip.Spec{Source: "replicated", Version: "1.1", Acked: "1.1", Hash: "ab"},
			Checks: []healthcheck.Report{{Name: "web", Sorry: true}},
			Members: []api.Member{
				{Name: "x1", Role: "realserver", State: "alive", Since: now, Distributor: &gossip.Distributing{Version: "1.1", Pools: 2, Routes: 3}},
				{Name: "x2", Role: "realserver", State: "failed", Since: now, Distributor: &gossip.Distributing{Error: "no such pool"}},
				{Name: "r1", Role: "realserver", State: "failed", Since: now, Agent: &gossip.Agent{Pool: "web", Weight: 1, Draining: true}},
				{Name: "r2", Role: "realserver", State: "alive", Since: now,
					Agent: &gossip.Agent{Pool: "web", Weight: 1, Down: map[string]string{"b": "second", "a": "first"}}},
			}},
	} {
		var b bytes.Buffer
		v := &status.Director{Cluster: st, Local: &directorstatus.Status{Ready: true, Healthy: true}, Services: new(api.Services), Now: now}
		v.Result = *verdictOf(v)
		if err := v.Print(&b); err != nil {
			t.Fatal(err)
		}
		golden.Check(t, name, b.String())
	}
}

func TestEventsOfAllDirectorsWithAnEarlierVersion(t *testing.T) {
	d := newDirector(t, 404, "")
	if status, _, errs := drover(t.Context(), "", "events", "--all", "--director", d.url); status != 1 || !strings.Contains(errs, "omit it") {
		t.Errorf("got status %d and %q", status, errs)
	}
}
